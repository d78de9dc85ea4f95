// Creates and opens segment files. A segment is renamed to its final name only when it is complete and durable, so a
// bad header under that name is corruption, not a torn write.
import { QuorateError } from '@quorate/core'
import type { Fs, FsFile } from '../files/fs.ts'
import {
  closeQuietly,
  fillZero,
  isNoSpace,
  isRefused,
  namesIn,
  readFully,
  writeAll,
} from '../files/fs.ts'
import { storageFailed } from './journal-errors.ts'
import {
  FRAME_HEADER_BYTES,
  SEGMENT_HEADER_BYTES,
  segmentName,
  segmentSeq,
} from '../format/layout.ts'
import type { Segment } from '../format/segment.ts'
import { positionAt } from '../format/segment.ts'
import type { SegmentHeader } from '../format/segment-header.ts'
import { decodeSegmentHeader, encodeSegmentHeader } from '../format/segment-header.ts'

/** Durably creates a segment file of `bytes` bytes that begins with `frames`. */
export function createSegment(
  fs: Fs,
  directory: string,
  header: SegmentHeader,
  frames: Uint8Array,
  bytes: number,
): Segment {
  const path = `${directory}/${segmentName(header.seq)}`
  const file = fs.open(`${path}.tmp`, 'wx+')
  try {
    writeAll(file, encodeSegmentHeader(header), 0)
    writeAll(file, frames, SEGMENT_HEADER_BYTES)
    fillZero(file, SEGMENT_HEADER_BYTES + frames.length, bytes)
    file.sync()
    fs.rename(`${path}.tmp`, path)
  } catch (error) {
    discard(fs, `${path}.tmp`, file)
    throw error
  }
  try {
    fs.syncDir(directory)
  } catch (error) {
    file.close()
    throw error
  }
  return { header, path, file, end: undefined }
}

/** Removes a file that was not finished; if that fails, the next start removes it. */
export function discard(fs: Fs, path: string, file: FsFile | undefined): void {
  closeQuietly(file)
  try {
    if (file !== undefined) fs.unlink(path)
  } catch {
    // The caller reports the original error.
  }
}

/**
 * Frees the space after the last frame of a finished segment, which can be nearly all of it after a
 * crash. The seal, the frame that announces the next segment, stays.
 */
export function trim({ file, end }: Segment): void {
  if (end === undefined) return
  try {
    if (file.size() > end + SEGMENT_HEADER_BYTES) file.truncate(end + FRAME_HEADER_BYTES)
  } catch {
    // It only uses more space than necessary.
  }
}

/**
 * Makes a segment end in zeros from an offset on, as far as the disk has room. It truncates first: after a failed sync,
 * zeros that were written over frames would hide frames that are still on the disk.
 */
export function clearFrom(segment: Segment, offset: number): void {
  const size = segment.file.size()
  segment.file.truncate(offset)
  segment.file.sync()
  extend(segment, size)
}

/** Adds zeros to a segment up to a size, as far as the disk has room. */
export function extend({ file }: Segment, size: number): void {
  try {
    fillZero(file, file.size(), size)
  } catch (error) {
    if (!isNoSpace(error)) throw error
  }
  file.sync()
}

/**
 * Opens every segment, in order.
 *
 * @throws QuorateError `STORAGE_CORRUPT` where one is missing, out of order, of another store, or
 * without a valid header
 */
export function openSegments(fs: Fs, directory: string): Segment[] {
  const seqs = (namesIn(fs, directory) ?? [])
    .map((name) => segmentSeq(name))
    .filter((seq) => seq !== undefined)
    .sort((a, b) => a - b)
  const segments: Segment[] = []
  try {
    for (const seq of seqs) {
      const segment = openOne(fs, `${directory}/${segmentName(seq)}`, seq === seqs.at(-1))
      const before = segments.at(-1)
      segments.push(segment)
      if (segment.header.seq !== seq)
        throw corrupt(segment.path, `is segment ${segment.header.seq}`)
      if (before !== undefined) link(before, segment)
    }
  } catch (error) {
    for (const { file } of segments) file.close()
    throw error
  }
  return segments
}

function openOne(fs: Fs, path: string, isLast: boolean): Segment {
  const file = fs.open(path, 'r')
  let header: SegmentHeader | undefined
  try {
    const block = new Uint8Array(SEGMENT_HEADER_BYTES)
    readFully(file, block, 0)
    header = decodeSegmentHeader(block)
  } finally {
    file.close()
  }
  if (header === undefined) throw corrupt(path, 'has no valid header')
  try {
    return { header, path, file: fs.open(path, 'r+'), end: undefined }
  } catch (error) {
    // Only the last one is written, and a finished one may have been made immutable.
    if (isLast || !isRefused(error)) throw error
    return { header, path, file: fs.open(path, 'r'), end: undefined }
  }
}

/** Checks that `after` continues `before`, and sets `before.end`. */
function link(before: Segment, after: Segment): void {
  const { header } = after
  const end = header.previousEnd
  if (header.seq !== before.header.seq + 1) {
    throw corrupt(after.path, `follows segment ${before.header.seq}: one between them is missing`)
  }
  if (Buffer.compare(header.store, before.header.store) !== 0)
    throw corrupt(after.path, 'belongs to another store')
  if (end < SEGMENT_HEADER_BYTES || positionAt(before.header, end) !== header.start) {
    throw corrupt(after.path, 'does not start where the segment before it ends')
  }
  before.end = end
}

/**
 * Closes all files, even if one close fails. A failed close counts as a failed sync.
 *
 * @throws QuorateError `STORAGE_FAILED` if a close fails
 */
export function closeFiles(files: readonly FsFile[]): void {
  const failures: unknown[] = []
  for (const file of files) {
    try {
      file.close()
    } catch (error) {
      failures.push(error)
    }
  }
  if (failures.length > 0) throw storageFailed('a file of the log could not be closed', failures[0])
}

function corrupt(path: string, what: string): QuorateError {
  return new QuorateError('STORAGE_CORRUPT', `${path} ${what}`, { details: { path } })
}
