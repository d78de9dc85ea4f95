// Garbage collection of the log: copies the live records of the oldest segment to the end of the
// log, and then deletes that segment.
//
// All groups share the segments, so without copying, one entry of an idle group would keep its
// segment forever. It would keep all later segments too: only the oldest can be deleted, because
// recovery takes a gap for data loss. The copies are durable before the segment is deleted, so a
// crash at worst leaves a record twice.
import type { SegmentSizes } from '../allocation/segment-sizes.ts'
import type { DraftedMoves } from './collection.ts'
import { applyMove, draftMoves, planCollection } from './collection.ts'
import type { Locate } from './entry-reader.ts'
import type { RecordDraft } from '../format/frame.ts'
import { FRAME_HEADER_BYTES, SEGMENT_HEADER_BYTES } from '../format/layout.ts'
import type { Groups } from '../recovery/replay.ts'
import type { Segment } from '../format/segment.ts'
import { positionAt } from '../format/segment.ts'

/** Most segments that are removed together: writes wait meanwhile. */
const SEGMENTS_MAX = 8
/** A routine collection lets writes through after copying this much. Replicas collect at the same time, so no quorum hides the wait. */
export const STEP_BYTES = 2_097_152
/** Freeing the blocks of a segment counts as copying this share of it. */
const REMOVAL_COST = 1 / 32

/**
 * How a collection ended.
 *
 * - `done`: nothing more can be collected, or is worth collecting, for now.
 * - `more`: it has reached its limit of bytes or segments, and work remains.
 * - `paused`: it has finished a step, and lets writes through.
 * - `cramped`: not even the first copy fits into its share of the current segment.
 * - `full`: the copies do not fit on the disk.
 * - `later`: the records cannot be read now, for lack of memory or permission.
 */
export type Collected = 'done' | 'more' | 'paused' | 'cramped' | 'full' | 'later'

/** A log at a moment at which nothing else writes it. */
export interface QuietLog {
  readonly groups: Groups
  readonly segments: readonly Segment[]
  readonly sizes: SegmentSizes
  readonly locate: Locate
  /** Whether entries wait for the collection, which may then use the space kept for votes. */
  readonly isUrgent?: boolean
  /** How many of the oldest segments are worth copying to gain one. Default: only those that are mostly dead. */
  readonly reach?: number
  /** The offset in the last segment at which the next frame goes. */
  offset(): number
  /** How many bytes that segment can hold. */
  size(): number
  /** Whether the disk lacks the space for another segment. */
  isLast(): Promise<boolean>
  /**
   * Continues in a segment with space for this many bytes if the current one is too full; returns
   * whether there is one.
   */
  makeRoom(bytes: number): Promise<boolean>
  /** Writes and syncs frames. Returns their positions, or `undefined` if the disk was full. */
  write(frames: readonly (readonly RecordDraft[])[]): Promise<readonly number[] | undefined>
  /** Removes the oldest segment; returns whether the system let it. */
  removeOldest(): Promise<boolean>
}

/**
 * Collects the oldest segments, as long as that frees enough space to be worth the copying.
 *
 * Copies normally take at most half of the space left in the current segment, so that new writes
 * make progress however much is live. The remaining records follow in later segments.
 *
 * If the disk has no space for another segment, a segment's live records are copied completely or
 * not at all. A partial copy would free nothing, and would use up the space for the votes and
 * compactions that let the host recover.
 *
 * @param waiting - the bytes to leave free for the next queued write
 * @param stepBytes - the bytes to copy before pausing
 */
export async function collect(
  log: QuietLog,
  waiting: number,
  stepBytes: number = Infinity,
): Promise<Collected> {
  const { groups, segments, sizes, locate } = log
  const isFresh = log.offset() === SEGMENT_HEADER_BYTES
  let room = (log.size() - log.offset() - waiting) / 2
  let stepLeft = stepBytes
  for (let round = 0; round < SEGMENTS_MAX; round++) {
    const current = segments.at(-1)
    if (current === undefined) return 'done'
    const end = positionAt(current.header, log.offset())
    const plan = planCollection(groups, segments, end, sizes, log.reach)
    if (plan === undefined) return 'done'
    const isLast = await log.isLast()
    // Copying all live records frees a segment, so the copy may use the space kept for votes. Otherwise a segment
    // without any garbage would never fit, and would block the collection of all later ones. See ADR 58.
    const left = isLast && log.isUrgent === true ? 0 : waiting
    const bytesMax = isLast ? log.size() - log.offset() - left - 2 * FRAME_HEADER_BYTES : room
    const step = isLast ? Infinity : stepLeft
    const drafted = draftMoves(plan.moves, locate, bytesMax, isFresh && round === 0, step)
    if (drafted.rest === 'later') return 'later'
    if (isLast && drafted.rest !== 'all') return 'full'
    if (!(await move(log, drafted, left))) return 'full'
    if (drafted.rest === 'unreadable') return 'done'
    if (drafted.rest === 'paused') return 'paused'
    if (drafted.rest === 'more') return round === 0 && drafted.bytes === 0 ? 'cramped' : 'more'
    room -= drafted.bytes
    if (!(await log.removeOldest())) return 'done'
    stepLeft -= drafted.bytes + sizes.bytes * REMOVAL_COST
    if (stepLeft <= 0 && !isLast) return 'paused'
  }
  return 'more'
}

/** Writes the copies, and points their groups to them. Returns `false` if the disk is full. */
async function move(
  log: QuietLog,
  { frames, bytes }: DraftedMoves,
  waiting: number,
): Promise<boolean> {
  // Often a segment has no live records.
  if (frames.length === 0) return true
  // An entry as large as a segment gets a larger one, with space for others.
  if (!(await log.makeRoom(bytes + waiting))) return false
  const positions = await log.write(frames)
  positions?.forEach((position, at) => applyMove(log.groups, frames[at] ?? [], position))
  return positions !== undefined
}
