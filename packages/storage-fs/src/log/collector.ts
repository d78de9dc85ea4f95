// Gives old segments back: moves what is still needed of the oldest one, a part with each new segment,
// and removes it once nothing is left.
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
 * How a collection ended: `done` for now, or with `more` to do; `cramped` where its next part does not fit the segment,
 * `full` where it does not fit the disk, and `later` where there is no memory or permission to read it. It has `paused`
 * at the end of a step.
 */
export type Collected = 'done' | 'more' | 'paused' | 'cramped' | 'full' | 'later'

/** A log at a moment at which nothing else writes it. */
export interface QuietLog {
  readonly groups: Groups
  readonly segments: readonly Segment[]
  readonly sizes: SegmentSizes
  readonly locate: Locate
  /** Whether entries wait for the space, so that a move may use the room that is kept for votes. */
  readonly isUrgent?: boolean
  /** How many of the oldest segments are worth copying to gain one. Default: only those that are mostly dead. */
  readonly reach?: number
  /** The offset in the last segment at which the next frame goes. */
  offset(): number
  /** How many bytes that segment can hold. */
  size(): number
  /** Whether the disk has room for no segment after it. */
  isLast(): Promise<boolean>
  /**
   * Continues in a segment with space for this many bytes if the current one is too full; returns
   * whether there is one.
   */
  makeRoom(bytes: number): Promise<boolean>
  /** Writes frames; returns where they are, `undefined` where the disk was full. */
  write(frames: readonly (readonly RecordDraft[])[]): Promise<readonly number[] | undefined>
  /** Removes the oldest segment; returns whether the system let it. */
  removeOldest(): Promise<boolean>
}

/**
 * Rewrites what is still needed of the oldest segments, and removes them, while it pays. It moves as much
 * as leaves room for `waiting` bytes of a frame in turn and for what is new; the rest follows with the
 * next segments, so that no amount of it holds them back. Where none can follow, it moves all that a segment holds
 * or nothing: a part frees no space, and takes the room of votes and compactions.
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

/** Writes what is moved; returns whether there was room for it. */
async function move(
  log: QuietLog,
  { frames, bytes }: DraftedMoves,
  waiting: number,
): Promise<boolean> {
  // Often nothing of a segment is needed any more.
  if (frames.length === 0) return true
  // An entry as large as a segment gets a larger one, with space for others.
  if (!(await log.makeRoom(bytes + waiting))) return false
  const positions = await log.write(frames)
  positions?.forEach((position, at) => applyMove(log.groups, frames[at] ?? [], position))
  return positions !== undefined
}
