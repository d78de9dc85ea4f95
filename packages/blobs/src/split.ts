// Cuts the body of an upload into blocks, in one buffer that grows to the size of a block.
import { Readable } from 'node:stream'
import { QuorateError, encodeUtf8 } from '@quorate/core'
import { isBytes } from '@quorate/core/internal'
import type { BlobBody } from './blobs.ts'
import { abortable } from './tasks.ts'

/** The streams and iterators that an upload has begun to read. A second upload would get only their rest. */
const used = new WeakSet<object>()

/** The blocks of a body. Each is valid until the next one is requested. */
export async function* split(
  body: BlobBody,
  blockBytes: number,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, undefined> {
  const chunks = chunksOf(body)
  let buffer = new Uint8Array(0)
  let filled = 0
  try {
    for (;;) {
      let { value: rest } = await abortable(chunks.next(), signal)
      if (rest === undefined) break
      while (rest.length > 0) {
        const taken = Math.min(rest.length, blockBytes - filled)
        if (filled + taken > buffer.length) {
          const larger = new Uint8Array(Math.min(blockBytes, 2 * (filled + taken)))
          larger.set(buffer)
          buffer = larger
        }
        buffer.set(rest.subarray(0, taken), filled)
        rest = rest.subarray(taken)
        filled = (filled + taken) % blockBytes
        if (filled === 0) yield buffer
      }
    }
    if (filled > 0) yield buffer.subarray(0, filled)
  } finally {
    // Not awaited: a stalled source ends only after its pending read.
    chunks.return(undefined).catch(() => {})
  }
}

async function* chunksOf(body: BlobBody): AsyncGenerator<Uint8Array, undefined> {
  const source = typeof body === 'string' ? [encodeUtf8(body)] : isBytes(body) ? [body] : body
  const expected =
    'the body of a blob must be a string, a Uint8Array, or a stream or iterable of Uint8Array'
  if (!(Symbol.asyncIterator in Object(source) || Symbol.iterator in Object(source)))
    throw new TypeError(expected)
  if (used.has(source)) throw consumed()
  if (['next', 'pipe', 'getReader'].some((method) => method in source)) used.add(source)
  // The caller may have read a header on purpose, so a disturbed stream is refused only if nothing is left.
  let isExhausted = Readable.isDisturbed(source as Readable)
  for await (const chunk of source) {
    isExhausted = false
    if (!isBytes(chunk)) throw new TypeError(`${expected}; got a chunk of type ${typeof chunk}`)
    yield chunk
  }
  if (isExhausted) throw consumed()
}

function consumed(): QuorateError {
  return new QuorateError(
    'INVALID_ARGUMENT',
    'the body of the blob is a stream that was already consumed; open a new stream for each put',
  )
}
