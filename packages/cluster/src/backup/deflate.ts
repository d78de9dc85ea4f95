// Compresses and decompresses the blocks of a backup, with a limit on the size of the output. It uses `zlib` where the
// runtime has it, because the streams of browsers have a fixed level and work in small steps. The format is the same.
import { QuorateError } from '@quorate/core'

/** At the default level, compression takes most of the processor time of a backup. */
const LEVEL = 1
/** The least `chunkSize` that `zlib` accepts. */
const CHUNK_BYTES_MIN = 64

type Method = 'deflateRaw' | 'inflateRaw'
type Zlib = Record<
  Method,
  (bytes: Uint8Array, options: object, done: (error: Error | null, all: Uint8Array) => void) => void
>

/** The bytes, compressed. */
export function deflated(bytes: Uint8Array): Promise<Uint8Array> {
  return (
    withZlib('deflateRaw', bytes, { level: LEVEL, chunkSize: bytes.length + CHUNK_BYTES_MIN }) ??
    through(new CompressionStream('deflate-raw'), bytes, Number.POSITIVE_INFINITY)
  )
}

/**
 * The bytes that were compressed.
 *
 * @throws QuorateError `STORAGE_CORRUPT` where they are not as many as expected
 */
export async function inflated(bytes: Uint8Array, size: number): Promise<Uint8Array> {
  const inflating =
    withZlib('inflateRaw', bytes, { maxOutputLength: size, chunkSize: size + CHUNK_BYTES_MIN }) ??
    through(new DecompressionStream('deflate-raw'), bytes, size)
  const all = await inflating.catch((cause: unknown) => {
    const message = 'a block of the backup cannot be decompressed'
    throw new QuorateError('STORAGE_CORRUPT', message, { cause })
  })
  if (all.length === size) return all
  throw new QuorateError('STORAGE_CORRUPT', `a block has ${all.length} bytes instead of ${size}`)
}

/** Returns `undefined` in a runtime without `zlib`. */
function withZlib(
  method: Method,
  bytes: Uint8Array,
  options: object,
): Promise<Uint8Array> | undefined {
  // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
  const node = Reflect.get(globalThis, 'process') as
    | { getBuiltinModule?(name: 'zlib'): Zlib | undefined }
    | undefined
  const zlib = node?.getBuiltinModule?.('zlib')
  if (zlib === undefined) return undefined
  return new Promise((resolve, reject) => {
    zlib[method](bytes, options, (error, all) => {
      if (error) return reject(error)
      // Not a Buffer, whose `slice` makes no copy.
      resolve(new Uint8Array(all.buffer, all.byteOffset, all.length))
    })
  })
}

async function through(
  stream: CompressionStream | DecompressionStream,
  bytes: Uint8Array,
  sizeMax: number,
): Promise<Uint8Array> {
  const writer = stream.writable.getWriter()
  // Browsers take no shared memory, and nothing here is shared. The reader gets the error.
  writer.write(bytes as Uint8Array<ArrayBuffer>).catch(() => {})
  writer.close().catch(() => {})
  const reader = stream.readable.getReader()
  const parts: Uint8Array[] = []
  let size = 0
  for (;;) {
    const { done, value } = await reader.read()
    if (done || value === undefined) break
    size += value.length
    parts.push(value)
    if (size > sizeMax) {
      await reader.cancel()
      break
    }
  }
  const all = new Uint8Array(size)
  let at = 0
  for (const part of parts) {
    all.set(part, at)
    at += part.length
  }
  return all
}
