// Truncates a damaged log at a position, as a last resort. It can be repeated after a crash at any step, and keeps the
// original segments.
import { QuorateError, defined, isQuorateError } from '@quorate/core'
import type { Fs } from '../files/fs.ts'
import { readFully, writeAll } from '../files/fs.ts'
import {
  FLAG_SEAL,
  FRAME_HEADER_BYTES,
  LOG_DIRECTORY,
  SEGMENT_HEADER_BYTES,
} from '../format/layout.ts'
import { ownSlot, replaceMeta, slotsOf } from '../format/meta-file.ts'
import type { Segment, SegmentBytes } from '../format/segment.ts'
import { offsetAt, positionAt, segmentReader, walkFrames } from '../format/segment.ts'
import { openSegments } from '../allocation/segment-files.ts'
import { Groups, applyRecord } from '../recovery/replay.ts'
import { markCut } from '../format/repair-mark.ts'

/** The result of {@link repairStore}. */
export interface RepairReport {
  /** The position at which the log now ends. */
  readonly position: number
  /** Bytes removed from the log, including the unused remainder of the last segment. */
  readonly removedBytes: number
  /** The renamed original files. */
  readonly kept: readonly string[]
}

/**
 * Truncates an unused log at a position, the start of the frame that contains it. This host loses
 * everything from there on, perhaps a vote or an entry that it acknowledged, so its groups are
 * marked as rolled back.
 */
export function repairStoreOn(fs: Fs, directory: string, truncateAt: number): RepairReport {
  const folder = `${directory}/${LOG_DIRECTORY}`
  const segments = openSegments(fs, folder)
  const open = new Set(segments.map(({ file }) => file))
  try {
    const target = segments.findLast(({ header }) => header.start <= truncateAt)
    if (target === undefined)
      throw new QuorateError('INVALID_ARGUMENT', `the log starts after position ${truncateAt}`)
    const content = segmentReader()(target)
    const cut = cutOffset(content, truncateAt)
    const position = positionAt(content.header, cut)
    const last = defined(segments.at(-1), 'a log has a segment')
    const removedBytes = positionAt(last.header, last.file.size()) - position
    refuseGaps(segments, position)
    markCut(fs, directory)
    const kept = [copyAside(fs, folder, target)]
    // The last one first, so that the log never has a gap after an interruption.
    for (const { header, path } of segments.toReversed()) {
      if (header.seq <= target.header.seq) break
      const aside = freeName(fs, folder, path)
      fs.rename(path, aside)
      fs.syncDir(folder)
      kept.push(aside)
    }
    const size = Math.max(target.file.size(), cut + 2 * FRAME_HEADER_BYTES)
    const image = new Uint8Array(size)
    image.set(content.bytes.subarray(0, cut))
    // Windows refuses to replace an open file.
    open.delete(target.file)
    target.file.close()
    writeDurably(fs, folder, target.path, image)
    const { store } = content.header
    // A salvage would restore a later hard state, which may call entries committed that the log no longer has.
    const copies = ownSlot(slotsOf(fs, directory)[0], store)?.hardStates ?? []
    const hardStates = copies.filter((copy) => copy.position < position)
    // Lower the durable position in `meta` to the new end, or recovery would report the truncation as data loss.
    replaceMeta(fs, directory, { store, durable: position, hardStates })
    return { position, removedBytes, kept }
  } finally {
    for (const file of open) file.close()
  }
}

/** The offset of the frame that holds a position, or of the first invalid byte before it. */
function cutOffset(content: SegmentBytes, position: number): number {
  let cut = SEGMENT_HEADER_BYTES
  const walk = walkFrames(content, content.end, ({ header, offset }) => {
    // A seal at the end of the log would announce a segment that no longer exists.
    const stays = (header.flags & FLAG_SEAL) === 0
    const end = offset + header.bytes
    if (stays && positionAt(content.header, end) <= position) cut = end
  })
  return Math.min(cut, walk.offset)
}

/**
 * Refuses a cut after which the log would not open. A collection and a salvage write old records again, so what follows
 * a position may be the only copy of what was acknowledged before it.
 */
function refuseGaps(segments: readonly Segment[], position: number): void {
  const images = groupsBefore(segments, position)?.byNumber.values() ?? []
  for (const { identity, number, table } of images) {
    if (identity !== undefined && table.missing().length === 0) continue
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `the log cannot be cut at position ${position}: older records of group ${identity?.id ?? number} were moved behind it, and it would not open without them; salvage it instead, or rebuild this host from its peers`,
    )
  }
}

/** The groups of the log up to a position; `undefined` where earlier damage hides them. */
function groupsBefore(segments: readonly Segment[], position: number): Groups | undefined {
  const groups = new Groups()
  const read = segmentReader()
  try {
    for (const segment of segments.filter(({ header }) => header.start < position)) {
      const { header, end = Number.POSITIVE_INFINITY } = segment
      const content = read(segment)
      const stop = Math.min(end, offsetAt(header, position))
      const walk = walkFrames(content, Math.min(stop, content.end), ({ records }) => {
        for (const record of records)
          applyRecord(groups, content.bytes, record, positionAt(header, record.at))
      })
      if (walk.offset < stop) return undefined
    }
  } catch (error) {
    if (isQuorateError(error, 'STORAGE_CORRUPT')) return undefined
    throw error
  }
  return groups
}

/** Copies a segment as it is; returns the copy's path. */
function copyAside(fs: Fs, folder: string, { path, file }: Segment): string {
  const bytes = new Uint8Array(file.size())
  readFully(file, bytes, 0)
  const copy = freeName(fs, folder, path)
  writeDurably(fs, folder, copy, bytes)
  return copy
}

/** A name for the backup of a file that no earlier cut has used. */
function freeName(fs: Fs, folder: string, path: string): string {
  const names = fs.readdir(folder)
  let name = `${path}.broken`
  for (let count = 2; names.includes(name.slice(folder.length + 1)); count++)
    name = `${path}.broken-${count}`
  return name
}

function writeDurably(fs: Fs, folder: string, path: string, bytes: Uint8Array): void {
  const unfinished = `${path}.tmp`
  // A cut that was interrupted may have left one.
  if (fs.readdir(folder).includes(unfinished.slice(folder.length + 1))) fs.unlink(unfinished)
  const file = fs.open(unfinished, 'wx+')
  try {
    writeAll(file, bytes, 0)
    file.sync()
  } finally {
    file.close()
  }
  fs.rename(unfinished, path)
  fs.syncDir(folder)
}
