// Records as bytes. A batch has the same form in a segment, in a snapshot and on its way to a reader.
//
//   block   uint32 length of the content, uint32 CRC-32C of the content, content
//   batch   a block of: varint base offset, varint number of offsets, varint time, records
//   record  uint8 flags, [varint skipped offsets], [key with its length], [value with its length]
import { ByteReader, ByteWriter, crc32c, QuorateError } from '@quorate/core'
import { concat, EMPTY } from './message.ts'

const HEADER_BYTES = 8
/** Above the size of any batch and any manifest. */
const BLOCK_BYTES_MAX = 67_108_864
const HAS_KEY = 1
const HAS_VALUE = 2
const HAS_GAP = 4

export interface Content {
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | null
}

/** Records that were appended together. Compaction leaves gaps between `base` and `end`. */
export interface Batch {
  readonly base: number
  /** Exclusive. */
  readonly end: number
  readonly timeMs: number
  readonly records: Uint8Array
  /** The whole block. */
  readonly bytes: Uint8Array
}

export function writeRecord(writer: ByteWriter, { key, value }: Content, gap = 0): void {
  writer.uint8(
    (key === undefined ? 0 : HAS_KEY) |
      (value === null ? 0 : HAS_VALUE) |
      (gap === 0 ? 0 : HAS_GAP),
  )
  if (gap !== 0) writer.varint(gap)
  if (key !== undefined) writer.bytes(key)
  if (value !== null) writer.bytes(value)
}

/** The records of a batch, as views of its bytes. */
export function* recordsOf({
  base,
  records,
}: Pick<Batch, 'base' | 'records'>): Generator<Content & { readonly offset: number }> {
  const reader = new ByteReader(records)
  for (let offset = base; reader.remaining > 0; offset++) {
    const flags = reader.uint8()
    if (flags > (HAS_KEY | HAS_VALUE | HAS_GAP))
      throw new QuorateError('MALFORMED', 'a record has unknown flags')
    if (flags & HAS_GAP) offset += reader.varint()
    const key = flags & HAS_KEY ? reader.bytes() : undefined
    yield { offset, key, value: flags & HAS_VALUE ? reader.bytes() : null }
  }
}

export function makeBlock(...parts: readonly Uint8Array[]): Uint8Array {
  const header = new ByteWriter(HEADER_BYTES)
  header.uint32(parts.reduce((sum, { length }) => sum + length, 0))
  header.uint32(parts.reduce((crc, part) => crc32c(part, crc), 0))
  return concat([header.finish(), ...parts])
}

export function contentOf(block: Uint8Array): Uint8Array {
  return block.subarray(HEADER_BYTES)
}

export function makeBatch({ base, end, timeMs, records }: Omit<Batch, 'bytes'>): Batch {
  const head = new ByteWriter(24)
  for (const value of [base, end - base, timeMs]) head.varint(value)
  return { base, end, timeMs, records, bytes: makeBlock(head.finish(), records) }
}

export function readBatch(bytes: Uint8Array): Batch {
  const reader = new ByteReader(contentOf(bytes))
  const base = reader.varint()
  return {
    base,
    end: base + reader.varint(),
    timeMs: reader.varint(),
    records: reader.raw(reader.remaining),
    bytes,
  }
}

/** Splits bytes into batches, whose checksums the caller has verified. */
export function* batchesOf(bytes: Uint8Array): Generator<Batch> {
  for (let rest = bytes; rest.length > 0;) {
    const size = HEADER_BYTES + new ByteReader(rest).uint32()
    yield readBatch(rest.subarray(0, size))
    rest = rest.subarray(size)
  }
}

/** Splits a stream into verified blocks; `source` names it in errors. */
export async function* blocksOf(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  source: string,
): AsyncGenerator<Uint8Array> {
  let parts: Uint8Array[] = []
  let missing = HEADER_BYTES
  for await (const chunk of chunks) {
    if (chunk.length > 0) parts.push(chunk)
    missing -= chunk.length
    let rest = missing <= 0 ? concat(parts) : EMPTY
    while (missing <= 0) {
      const header = new ByteReader(rest)
      const size = HEADER_BYTES + header.uint32()
      if (size === HEADER_BYTES || size > BLOCK_BYTES_MAX) throw damaged(source)
      missing = size - rest.length
      if (missing <= 0) {
        if (header.uint32() !== crc32c(rest, 0, HEADER_BYTES, size)) throw damaged(source)
        yield rest.subarray(0, size)
        rest = rest.subarray(size)
        missing = HEADER_BYTES - rest.length
      }
      parts = rest.length === 0 ? [] : [rest]
    }
  }
  if (parts.length > 0) throw damaged(source)
}

export function damaged(source: string): QuorateError {
  return new QuorateError(
    'STORAGE_CORRUPT',
    `${source} is damaged or missing; if other replicas do not repair it, delete all data of its host and start it with rejoin`,
  )
}
