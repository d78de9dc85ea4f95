// The segments of the log, and the place where it ends: links each frame to the one before, continues
// in another segment, and removes the oldest. The journal decides when.
import { QuorateError, assert, defined } from '@quorate/core'
import type { DescriptorWait } from './descriptor-wait.ts'
import type { Locate } from './entry-reader.ts'
import { isRefused } from '../files/fs.ts'
import type { RecordDraft } from '../format/frame.ts'
import { frameBytes, segmentSeed, writeFrame } from '../format/frame.ts'
import {
  FLAG_SEAL,
  FORMAT_VERSION,
  FRAME_HEADER_BYTES,
  LOG_DIRECTORY,
  SEGMENT_BYTES_MAX,
  SEGMENT_HEADER_BYTES,
  segmentName,
} from '../format/layout.ts'
import type { Segment, WalkEnd } from '../format/segment.ts'
import { keptBytes, offsetAt, positionAt, segmentAt } from '../format/segment.ts'
import { clearFrom, extend } from '../allocation/segment-files.ts'
import { encodeSegmentHeader } from '../format/segment-header.ts'
import type { JournalContext } from './journal-context.ts'
import { exceptFull, noSpace } from '../allocation/journal-errors.ts'
import { isFullJob, stepOf } from '../pipe/log-pipe.ts'
import type { RecoveredLog } from '../recovery/recovery.ts'
import type { Groups } from '../recovery/replay.ts'
import type { SpareSegments } from './spare-segments.ts'

/** What a chain reads of its journal. */
export interface ChainWriter {
  readonly groups: Groups
  readonly durable: number
  readonly failure: QuorateError | undefined
}

/** The segments of one log. */
export class SegmentChain {
  /** The segment that is being removed, also while only the sync of its removal is left for another attempt. */
  removing: Segment | undefined
  readonly #context: JournalContext
  readonly #writer: ChainWriter
  readonly #spares: SpareSegments
  readonly #descriptors: DescriptorWait
  readonly #segments: Segment[]
  #seed: number
  #size: number
  #end: WalkEnd
  #isRewound = false

  constructor(
    context: JournalContext,
    { segments, offset, lsn, crc }: RecoveredLog,
    writer: ChainWriter,
    spares: SpareSegments,
    descriptors: DescriptorWait,
  ) {
    this.#context = context
    this.#writer = writer
    this.#spares = spares
    this.#descriptors = descriptors
    this.#segments = segments
    this.#end = { offset, lsn, crc }
    const { header, file } = this.current
    this.#seed = segmentSeed(header.store, header.seq)
    this.#size = file.size()
  }

  /** The segment that is written. */
  get current(): Segment {
    return defined(this.#segments.at(-1), 'a log has a segment')
  }

  /** The size of the current segment's file. */
  get size(): number {
    return this.#size
  }

  /** The file offset and sequence number of the next frame, and the checksum of the last one. */
  get end(): WalkEnd {
    return this.#end
  }

  /** The position of the next frame in the log. */
  get position(): number {
    return positionAt(this.current.header, this.#end.offset)
  }

  /** Whether the file may have valid frames after `end`, which recovery would replay. */
  get isRewound(): boolean {
    return this.#isRewound
  }

  /** Encodes the next frame in a buffer, and moves the end of the log past it. */
  frame(
    view: DataView,
    bytes: Uint8Array,
    at: number,
    records: readonly RecordDraft[],
    flags = 0,
  ): void {
    assert(!this.#isRewound, 'refused frames are cut off before the log continues')
    const { offset, lsn, crc: previousCrc } = this.#end
    const fields = { lsn, durable: this.#writer.durable, previousCrc, flags }
    const crc = writeFrame(view, bytes, at, this.#seed, offset, fields, records)
    this.#end = { offset: offset + frameBytes(records), lsn: lsn + 1, crc }
  }

  /** Erases the bytes after the end of the log. */
  clearRest(): void {
    clearFrom(this.current, this.#end.offset)
    this.#size = this.current.file.size()
  }

  /** Extends a segment that an interrupted `clearRest` has left too short for votes and compactions. */
  restoreRoom(): void {
    const segmentBytes = this.#context.sizes.bytes
    const least = this.#end.offset + 2 * FRAME_HEADER_BYTES
    const wanted = Math.min(least + 2 * keptBytes(segmentBytes), SEGMENT_BYTES_MAX)
    // A segment of the full size was not truncated, only filled. Extending it would make it grow with each start.
    const enough = Math.max(least, Math.min(wanted, segmentBytes))
    if (this.#size >= enough) return
    extend(this.current, wanted)
    this.#size = this.current.file.size()
  }

  /** Takes back the frames since an earlier end. Parts of them may be in the file: `advance` must follow. */
  rewind(end: WalkEnd): void {
    this.#end = end
    this.#isRewound = true
  }

  /**
   * Continues in another segment, with space for a frame of this size, from the current end of the
   * log. Later bytes in the previous segment are invalid from then on. Returns an error if the disk
   * is full.
   *
   * @param keepsRoom - whether to skip preallocating the next segment: with copy-on-write it would take the space for writes
   */
  async advance(
    bytes: number,
    seal: boolean,
    keepsRoom = false,
  ): Promise<QuorateError | undefined> {
    // A salvage relies on this to find the start of a segment whose header is damaged.
    assert(this.position === this.#writer.durable, 'a segment ends at the durable position')
    const old = this.current
    const spare = await this.#spares.take(SEGMENT_HEADER_BYTES + bytes + 2 * FRAME_HEADER_BYTES)
    if (spare instanceof QuorateError) {
      if (spare.code !== 'NO_SPACE') throw spare
      return spare
    }
    const folder = `${this.#context.directory}/${LOG_DIRECTORY}`
    const header = {
      ...old.header,
      version: FORMAT_VERSION,
      seq: old.header.seq + 1,
      start: this.position,
      previousEnd: this.#end.offset,
      previousCrc: this.#end.crc,
      lsn: this.#end.lsn,
      nextGroup: this.#writer.groups.nextNumber,
    }
    const path = `${folder}/${segmentName(header.seq)}`
    try {
      await this.#descriptors.job([
        { op: 'write', file: spare.file, bytes: encodeSegmentHeader(header), position: 0 },
        { op: 'datasync', file: spare.file },
        { op: 'rename', from: spare.path, to: path },
        { op: 'syncDir', path: folder },
      ])
    } catch (error) {
      this.#spares.discard(spare)
      if (!isFullJob(error)) throw error
      return (await this.#context.ballast.release())
        ? this.advance(bytes, seal, true)
        : noSpace(error)
    }
    try {
      // The old segment is sealed only after its successor is durable. Recovery can then report a sealed segment
      // without a successor as data loss, because no crash leaves that state.
      if (seal) await this.finish(FLAG_SEAL).catch(exceptFull)
      await this.#context.pipe.run([
        { op: 'target', file: spare.file, position: SEGMENT_HEADER_BYTES },
      ])
      if (this.#writer.failure !== undefined) throw this.#writer.failure
    } catch (error) {
      // The file is part of the log on disk, but not yet of `#segments`, so closing the journal would not close it.
      spare.file.close()
      throw error
    }
    old.end = header.previousEnd
    this.#segments.push({ header, path, file: spare.file, end: undefined })
    this.#end = { offset: SEGMENT_HEADER_BYTES, lsn: header.lsn, crc: header.previousCrc }
    this.#isRewound = false
    this.#size = spare.bytes
    this.#seed = segmentSeed(header.store, header.seq)
    if (!keepsRoom) this.#spares.prepare()
    this.#context.events.space(true)
    return undefined
  }

  /** Writes an empty frame that seals the segment, or marks a clean close. */
  finish(flags: number): Promise<void> {
    const { file } = this.current
    const bytes = new Uint8Array(FRAME_HEADER_BYTES)
    const before = this.#end
    this.frame(new DataView(bytes.buffer), bytes, 0, [], flags)
    // It is no part of the log: the next frame takes its place.
    this.#end = before
    return this.#context.pipe.run([
      { op: 'write', file, bytes, position: before.offset },
      { op: 'datasync', file },
    ])
  }

  /** Returns whether the segment was deleted. If not, all later segments must stay too, because a log has no gaps. */
  async removeOldest(): Promise<boolean> {
    assert(this.#segments.length > 1, 'the current segment is never removed')
    assert(
      this.position === this.#writer.durable,
      'copies are durable before their segment is removed',
    )
    const isUnlinked = this.removing !== undefined
    this.removing = defined(this.#segments[0], 'a segment is there to be removed')
    const { file, path } = this.removing
    const sync = { op: 'syncDir', path: `${this.#context.directory}/${LOG_DIRECTORY}` } as const
    try {
      // Writes wait for this, so it must not queue in the background behind a spare segment or a snapshot.
      await this.#descriptors.job(isUnlinked ? [sync] : [{ op: 'unlink', path }, sync])
    } catch (error) {
      if (stepOf(error) !== 'syncDir') this.removing = undefined
      if (!isRefused(error)) throw error
      this.#context.events.kept(path, error)
      return false
    }
    this.removing = undefined
    this.#segments.shift()
    file.close()
    this.#spares.expectRoom()
    return true
  }

  /** Returns the segment and file offset of a log position. */
  locate(position: number): ReturnType<Locate> {
    const segment = defined(segmentAt(this.#segments, position), 'a position lies in a segment')
    return { segment, offset: offsetAt(segment.header, position) }
  }
}
