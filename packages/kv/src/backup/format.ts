// Backups as bytes: blocks with chained checksums, so that damaged, missing or moved blocks are
// noticed, and a last block that marks a complete backup.
import { ByteReader, ByteWriter, QuorateError, crc32c, decodeUtf8, encodeUtf8 } from '@quorate/core'
import { deflated, inflated } from './deflate.ts'

// Line ends and the end-of-file mark of DOS show whether the file was transferred as text.
const SIGNATURE = Uint8Array.of(0x51, 0x52, 0x42, 0x4b, 0x0d, 0x0a, 0x1a, 0x0a) // "QRBK"
const GZIP = Uint8Array.of(0x1f, 0x8b)
const VERSION = 1
const HEAD_BYTES = 9
const BLOCK_MAX = 4_194_304
const TYPES = ['header', 'begin', 'entries', 'end', 'complete'] as const

interface BackupHeader {
  /** The version of the format. */
  readonly version: number
  readonly cluster: string
  readonly store: string
  /** Shards of that store. */
  readonly shards: number
}

export type BackupBlock =
  | { readonly type: 'header'; readonly header: BackupHeader }
  /**
   * The state of a shard begins; one before it that has no end does not count, nor do the last `replaced`
   * that have one.
   */
  | {
      readonly type: 'begin'
      readonly shard: number
      readonly revision: number
      readonly replaced: number
    }
  | { readonly type: 'entries'; readonly packed: Uint8Array; readonly size: number }
  | { readonly type: 'end' }
  /** All is there. */
  | { readonly type: 'complete'; readonly entries: number; readonly bytes: number }

/** Writes blocks. */
export class BackupWriter {
  #crc = 0

  /** The first bytes. */
  start(header: Omit<BackupHeader, 'version'>): Uint8Array {
    this.#crc = crc32c(SIGNATURE)
    const text = encodeUtf8(JSON.stringify({ version: VERSION, ...header }))
    const writer = new ByteWriter(256)
    writer.raw(SIGNATURE)
    writer.raw(this.#block('header', text))
    return writer.finish()
  }

  /** A block of numbers. */
  numbers(type: 'begin' | 'end' | 'complete', ...numbers: readonly number[]): Uint8Array {
    const writer = new ByteWriter(32)
    for (const number of numbers) writer.varint(number)
    return this.#block(type, writer.finish())
  }

  /** A block of entries, packed. */
  async entries(bytes: Uint8Array): Promise<Uint8Array> {
    const packed = await deflated(bytes)
    const writer = new ByteWriter(packed.length + 8)
    writer.varint(bytes.length)
    writer.raw(packed)
    return this.#block('entries', writer.finish())
  }

  #block(type: (typeof TYPES)[number], content: Uint8Array): Uint8Array {
    const writer = new ByteWriter(content.length + HEAD_BYTES)
    writer.uint8(TYPES.indexOf(type))
    writer.uint32(content.length)
    writer.raw(content)
    this.#crc = crc32c(writer.view(), this.#crc)
    writer.uint32(this.#crc)
    return writer.finish()
  }
}

/**
 * Reads blocks, and nothing after one that is damaged.
 *
 * @throws QuorateError `STORAGE_CORRUPT` where one is, or where the backup is not complete;
 * `STORAGE_VERSION_MISMATCH` for an unknown version
 */
export async function* readBlocks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<BackupBlock> {
  const bytes = new Bytes(chunks)
  try {
    yield* blocksOf(bytes)
  } finally {
    await bytes.close()
  }
}

async function* blocksOf(bytes: Bytes): AsyncGenerator<BackupBlock> {
  const signature = await bytes.take(SIGNATURE.length)
  if (signature === undefined) throw incomplete()
  if (signature.some((byte, at) => byte !== SIGNATURE[at])) throw noBackup(signature)
  let crc = crc32c(SIGNATURE)
  for (let isFirst = true; ; isFirst = false) {
    const { position } = bytes
    const head = await bytes.take(5)
    if (head === undefined) throw incomplete()
    const reader = new ByteReader(head)
    const type = TYPES[reader.uint8()]
    const length = reader.uint32()
    if (type === undefined || length > BLOCK_MAX || isFirst !== (type === 'header')) {
      throw damaged(position)
    }
    const rest = await bytes.take(length + 4)
    if (rest === undefined) throw incomplete()
    const content = rest.subarray(0, length)
    crc = crc32c(content, crc32c(head, crc))
    if (new ByteReader(rest.subarray(length)).uint32() !== crc) throw damaged(position)
    yield blockOf(type, content)
    if (type !== 'complete') continue
    if ((await bytes.take(1)) !== undefined) throw damaged(bytes.position)
    return
  }
}

/** The entries of a block, unpacked. */
export function unpacked({ packed, size }: BackupBlock & { type: 'entries' }): Promise<Uint8Array> {
  return inflated(packed, size)
}

function blockOf(type: (typeof TYPES)[number], content: Uint8Array): BackupBlock {
  const reader = new ByteReader(content)
  switch (type) {
    case 'header': {
      const header = JSON.parse(decodeUtf8(content)) as BackupHeader
      if (header.version === VERSION) return { type, header }
      const message = `the backup has version ${header.version} of the format, this release reads ${VERSION}`
      throw new QuorateError('STORAGE_VERSION_MISMATCH', message)
    }
    case 'begin':
      return {
        type,
        shard: reader.varint(),
        revision: reader.varint(),
        replaced: reader.remaining > 0 ? reader.varint() : 0,
      }
    case 'entries': {
      const size = reader.varint()
      if (size > BLOCK_MAX) throw new QuorateError('STORAGE_CORRUPT', 'a block that is too large')
      return { type, size, packed: reader.raw(reader.remaining) }
    }
    case 'end':
      return { type }
    case 'complete':
      return { type, entries: reader.varint(), bytes: reader.varint() }
  }
}

/** Converts chunks of bytes into parts of other sizes. */
class Bytes {
  readonly #chunks: AsyncIterator<Uint8Array>
  #rest: Uint8Array = new Uint8Array(0)
  position = 0

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]()
  }

  /** This many bytes; `undefined` if there are fewer. */
  async take(length: number): Promise<Uint8Array | undefined> {
    const parts = [this.#rest]
    let have = this.#rest.length
    while (have < length) {
      const { done, value } = await this.#chunks.next()
      if (done === true) return undefined
      have += value.length
      // The source may fill the same buffer again for its next chunk.
      parts.push(have < length ? new Uint8Array(value) : value)
    }
    const all = parts.length === 1 ? this.#rest : joined(parts, have)
    this.#rest = all.subarray(length)
    this.position += length
    return all.subarray(0, length)
  }

  /** Ends the stream of chunks, which may be an open file. */
  async close(): Promise<void> {
    await this.#chunks.return?.()
  }
}

function joined(parts: readonly Uint8Array[], length: number): Uint8Array {
  const all = new Uint8Array(length)
  let at = 0
  for (const part of parts) {
    all.set(part, at)
    at += part.length
  }
  return all
}

/** What a file is that does not begin like a backup. */
function noBackup(first: Uint8Array): QuorateError {
  const begins = (bytes: Uint8Array): boolean => bytes.every((byte, at) => first[at] === byte)
  const message = begins(GZIP)
    ? 'the backup was compressed with gzip: unpack it first'
    : begins(SIGNATURE.subarray(0, 4))
      ? 'the backup was changed when it was copied as text: copy it again as a binary file'
      : 'this is not a backup of a store; lines of JSON are restored by `quorate import`'
  return new QuorateError('STORAGE_CORRUPT', message)
}

function damaged(position: number): QuorateError {
  return new QuorateError('STORAGE_CORRUPT', `the backup is damaged after byte ${position}`)
}

function incomplete(): QuorateError {
  const message = 'the backup is not complete: it was interrupted, or its end was cut off'
  return new QuorateError('STORAGE_CORRUPT', message)
}
