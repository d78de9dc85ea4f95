// Decides when the oldest segment can be removed, and which records must be copied first: the state
// of groups whose newest record is in it, and their live entries. Always the oldest first, so that
// a group's records never remain after the record that drops it.
import { entryKindByte } from '@quorate/core'
import type { SegmentSizes } from '../allocation/segment-sizes.ts'
import { tryEntry } from './entry-reader.ts'
import type { Locate } from './entry-reader.ts'
import type { RecordDraft } from '../format/frame.ts'
import { frameBytes } from '../format/frame.ts'
import type { GroupImage } from '../groups/group-image.ts'
import type { GroupState } from '../groups/group-state.ts'
import { encodeGroupState, encodeLost } from '../groups/group-state.ts'
import {
  FRAME_HEADER_BYTES,
  RECORD_HEADER_BYTES,
  TYPE_COPY,
  TYPE_LOST,
  TYPE_STATE,
  aligned,
} from '../format/layout.ts'
import type { Groups } from '../recovery/replay.ts'
import type { Segment } from '../format/segment.ts'

/** A segment with at most this share of live bytes is worth copying. */
const LIVE_SHARE_MAX = 0.25
/** If more than this share of the whole log is dead, the oldest segment is removed in any case. */
const DEAD_SHARE_MAX = 0.5
const FRAME_PAYLOAD_BYTES = 262_144
/** The size of an entry besides its payload, in a separate frame. */
export const ENTRY_OVERHEAD_BYTES: number = FRAME_HEADER_BYTES + RECORD_HEADER_BYTES

/** The records of one group that must be copied. */
export interface Move {
  readonly image: GroupImage
  readonly entries: readonly number[]
}

/**
 * Plans the copies that let the oldest segment be deleted; `undefined` if it should stay.
 *
 * @param reach - how many of the oldest segments are worth copying to gain one, on a disk that lacks space
 */
export function planCollection(
  groups: Groups,
  segments: readonly Segment[],
  end: number,
  sizes: SegmentSizes,
  reach = 0,
): { readonly moves: readonly Move[] } | undefined {
  const [oldest, next] = segments
  if (oldest === undefined || next === undefined) return undefined
  const limit = next.header.start
  const moves: Move[] = []
  let live = 0
  let total = 0
  for (const image of groups.byNumber.values()) {
    if (image.identity === undefined) continue
    const { table } = image
    total += image.entryBytes + (table.last - table.first + 1) * ENTRY_OVERHEAD_BYTES
    const entries = table.before(limit)
    for (const index of entries) live += table.size(index) + ENTRY_OVERHEAD_BYTES
    const told = Math.min(image.stateAt, image.baseAt)
    if (told < limit || entries.length > 0) moves.push({ image, entries })
  }
  const used = limit - oldest.header.start
  const all = end - oldest.header.start
  // A segment that was left early, after a crash or on a full disk, is cheap to copy, and repeated crashes would pile
  // up such files. This excludes the small first segments of a log, which are full and few.
  const segmentBytes = sizes.usualAt(oldest.header.start)
  const isShort = used <= segmentBytes * LIVE_SHARE_MAX
  const pays = isShort || live <= used * LIVE_SHARE_MAX || total < all * (1 - DEAD_SHARE_MAX)
  if (reach > 0 && !pays && deadBytesAtStart(groups, segments, reach) >= sizes.bytes)
    return { moves }
  return pays ? { moves } : undefined
}

/** Why an entry cannot be copied: it is damaged, or can be read only `later`. */
type Obstacle = 'unreadable' | 'later'

/** The bytes of the oldest finished segments that no entry needs. */
function deadBytesAtStart(groups: Groups, segments: readonly Segment[], count: number): number {
  const starts = segments.slice(0, count + 1).map(({ header }) => header.start)
  const limit = Math.max(...starts)
  let dead = limit - Math.min(...starts)
  for (const { table } of groups.byNumber.values())
    for (const index of table.before(limit)) dead -= table.size(index) + ENTRY_OVERHEAD_BYTES
  return dead
}

/** The frames for as many of the planned copies as fit. */
export interface DraftedMoves {
  readonly frames: readonly (readonly RecordDraft[])[]
  /** The size of the frames. */
  readonly bytes: number
  /** Why the frames end: `all` is copied, `more` does not fit, the step has `paused`, or an entry cannot be read. */
  readonly rest: 'all' | 'more' | 'paused' | Obstacle
}

/**
 * The records of moves, in frames of bounded size, up to `bytesMax` in all. The records of a group
 * begin with its state, and all frames go into one segment: entries without their group's state
 * would be useless after the removal of an older segment.
 *
 * @param oneAtLeast - whether the first part is included even if it exceeds `bytesMax`
 * @param stepBytes - no further part is begun at this size
 */
export function draftMoves(
  moves: readonly Move[],
  locate: Locate,
  bytesMax: number,
  oneAtLeast: boolean,
  stepBytes: number = Infinity,
): DraftedMoves {
  const frames: RecordDraft[][] = []
  let bytes = 0
  for (const move of moves) {
    let frameSize = Number.POSITIVE_INFINITY
    for (const piece of piecesOf(move, locate)) {
      if (typeof piece === 'string') return { frames, bytes, rest: piece }
      const isNewFrame = frameSize > FRAME_PAYLOAD_BYTES
      const added = frameBytes(piece) - (isNewFrame ? 0 : FRAME_HEADER_BYTES)
      const isForced = oneAtLeast && bytes === 0
      if (bytes + added > bytesMax && !isForced) return { frames, bytes, rest: 'more' }
      if (bytes >= stepBytes) return { frames, bytes, rest: 'paused' }
      if (isNewFrame) frames.push([])
      frames.at(-1)?.push(...piece)
      frameSize = isNewFrame ? added : frameSize + added
      bytes += added
    }
  }
  return { frames, bytes, rest: 'all' }
}

/** Splits a move into parts: the state with the first entry, then single entries. Ends at an unreadable entry. */
function* piecesOf(
  { image, entries }: Move,
  locate: Locate,
): Generator<readonly RecordDraft[] | Obstacle> {
  let piece = [stateRecord(image)]
  for (const index of entries) {
    const record = entryRecord(image, index, locate)
    if (typeof record === 'string') return yield record
    yield [...piece, record]
    piece = []
  }
  if (piece.length > 0) yield piece
}

/** The record of a group's state. */
export function stateRecord(image: GroupImage, state: GroupState = image.state()): RecordDraft {
  const payload = encodeGroupState(state)
  return { type: TYPE_STATE, kind: 0, flags: 0, group: image.number, index: 0, epoch: 0, payload }
}

/** An entry's copy, or why it must stay where it is. */
function entryRecord(image: GroupImage, index: number, locate: Locate): RecordDraft | Obstacle {
  const { number: group, epochs, first } = image
  const entry = tryEntry(locate, image, index)
  if (entry === 'later') return entry
  if (entry !== 'faulty') {
    const { epoch, kind, payload } = entry
    return { type: TYPE_COPY, kind: entryKindByte(kind), flags: 0, group, index, epoch, payload }
  }
  // A damaged entry stays until a peer replaces it. Peers do not replace entries that only the fallback snapshot
  // needs, so those are recorded as lost, or they would keep their segment permanently.
  if (index >= first) return 'unreadable'
  const epoch = epochs.at(index)
  return { type: TYPE_LOST, kind: 0, flags: 0, group, index, epoch, payload: encodeLost(index) }
}

/** Points a group's state and entries to their copies. */
export function applyMove(groups: Groups, records: readonly RecordDraft[], position: number): void {
  let at = position + FRAME_HEADER_BYTES
  for (const { type, group, index, epoch, kind, payload } of records) {
    const image = groups.at(group)
    if (type === TYPE_STATE) image.stateAt = image.baseAt = at
    else if (type === TYPE_LOST) image.moveLost(index, at)
    else image.place(index, epoch, kind, payload.length, at)
    at += RECORD_HEADER_BYTES + aligned(payload.length)
  }
}
