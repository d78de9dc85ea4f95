// The first block of a segment: its store, and the exact end of its predecessor. This invalidates
// an unfinished write at the end of the predecessor without another write to it.
import { ByteReader, ByteWriter, QuorateError, crc32c, isQuorateError } from '@quorate/core'
import { FORMAT_VERSION, SEGMENT_HEADER_BYTES, SEGMENT_MAGIC } from './layout.ts'

/** The content of a segment's header. */
export interface SegmentHeader {
  /** The format that it was written in. */
  readonly version: number
  readonly cluster: string
  readonly host: string
  /** 16 random bytes, the same in every segment of one store. */
  readonly store: Uint8Array
  /** Its number; the next segment's is one more. */
  readonly seq: number
  /** The position of its first frame in the log. */
  readonly start: number
  /** The file offset at which the frames of the previous segment end; 0 in the first segment. */
  readonly previousEnd: number
  /** The checksum of the last frame before, which the first frame here repeats. */
  readonly previousCrc: number
  /** The lsn of its first frame. */
  readonly lsn: number
  /** A lower bound for the number of the next new group. */
  readonly nextGroup: number
}

/** Encodes a header as one block. */
export function encodeSegmentHeader(header: SegmentHeader): Uint8Array {
  const writer = new ByteWriter(SEGMENT_HEADER_BYTES)
  writer.uint32(SEGMENT_MAGIC)
  writer.uint32(0)
  writer.uint32(header.version)
  // The oldest version of this software's format that can read the file.
  writer.uint32(FORMAT_VERSION)
  writer.raw(header.store)
  writer.uint53(header.seq)
  writer.uint53(header.start)
  writer.uint53(header.previousEnd)
  writer.uint32(header.previousCrc)
  writer.uint53(header.lsn)
  writer.uint32(header.nextGroup)
  writer.text(header.cluster)
  writer.text(header.host)
  const block = new Uint8Array(SEGMENT_HEADER_BYTES)
  block.set(writer.view())
  new DataView(block.buffer).setUint32(4, crc32c(block, 0, 8), true)
  return block
}

/**
 * Decodes a block; `undefined` if it has no valid header.
 *
 * @throws QuorateError `STORAGE_VERSION_MISMATCH` where a newer version wrote it
 */
export function decodeSegmentHeader(block: Uint8Array): SegmentHeader | undefined {
  if (block.length < SEGMENT_HEADER_BYTES) return undefined
  const reader = new ByteReader(block.subarray(0, SEGMENT_HEADER_BYTES))
  if (reader.uint32() !== SEGMENT_MAGIC) return undefined
  if (reader.uint32() !== crc32c(block, 0, 8, SEGMENT_HEADER_BYTES)) return undefined
  const version = reader.uint32()
  const readerVersion = reader.uint32()
  if (readerVersion > FORMAT_VERSION) {
    throw new QuorateError(
      'STORAGE_VERSION_MISMATCH',
      `the data is in format ${version}, this version reads up to ${FORMAT_VERSION}; use the newer version that wrote it`,
      { details: { found: version, supported: FORMAT_VERSION } },
    )
  }
  try {
    return {
      version,
      store: reader.raw(16).slice(),
      seq: reader.uint53(),
      start: reader.uint53(),
      previousEnd: reader.uint53(),
      previousCrc: reader.uint32(),
      lsn: reader.uint53(),
      nextGroup: reader.uint32(),
      cluster: reader.text(),
      host: reader.text(),
    }
  } catch (error) {
    if (isQuorateError(error, 'MALFORMED')) return undefined
    throw error
  }
}
