// Reads the valid parts of a damaged log: finds the next valid frame after an invalid one, and
// determines from the following records which entries were lost in between. It only reads.
//
// All groups share the log, so an unreadable range may have held any group's entries, truncations
// or votes. It puts every group in doubt, until later records settle the matter: an entry shows
// where the group's log ended, and a hard state supersedes any lost vote. A group that is still in
// doubt at the end is reported as uncertain.
import type { GroupId, IndexRange, LogIndex, SnapshotMeta } from '@quorate/core'
import { QuorateError, decode, isQuorateError, snapshotMetaCodec } from '@quorate/core'
import type { RecordView } from '../format/frame.ts'
import { isZero, payloadIsSound, payloadOf, readFrameHeader, readRecords } from '../format/frame.ts'
import type { GroupImage } from '../groups/group-image.ts'
import { decodeGroupState, decodeLost, decodeLostSnapshot } from '../groups/group-state.ts'
import {
  ALIGNMENT,
  FLAG_CLEAN,
  FLAG_SEAL,
  FRAME_HEADER_BYTES,
  SEGMENT_HEADER_BYTES,
  TYPE_COMPACT,
  TYPE_COPY,
  TYPE_DROP,
  TYPE_ENTRY,
  TYPE_HARD_STATE,
  TYPE_LOST,
  TYPE_SNAPSHOT,
  TYPE_SNAPSHOT_LOST,
  TYPE_STATE,
  TYPE_TRUNCATE,
} from '../format/layout.ts'
import type { MetaSlot } from '../format/meta-file.ts'
import { lostGroups } from '../recovery/lost-groups.ts'
import { Groups, applyRecord, isOfNobody } from '../recovery/replay.ts'
import type { Segment, SegmentBytes } from '../format/segment.ts'
import { positionAt, segmentReader } from '../format/segment.ts'

/**
 * The most entries in a row that are reported as lost; each takes memory. A longer gap comes from the lost record of
 * a snapshot from another host.
 */
const LOST_ENTRIES_MAX = 8_388_608

/** Stands for the epoch before the first entry if no remaining record has it. */
export const UNKNOWN_EPOCH = 0

/** An unreadable byte range of the log. */
export interface LostStretch {
  /** Log position at which the range starts. */
  readonly position: number
  /** Length in bytes; 0 if unknown, as for a missing segment or data after the last frame. */
  readonly bytes: number
}

/** The recoverable part of a group. */
export interface SalvagedGroup {
  /** The id of the group. */
  readonly id: GroupId
  /** First index of the group's log. */
  readonly firstIndex: LogIndex
  /** The last known index. */
  readonly lastIndex: LogIndex
  /** Lost entries, which the storage reports as faulty after the salvage. */
  readonly faulty: readonly IndexRange[]
  /**
   * Whether later entries, a vote or the removal of the group may also be lost.
   *
   * If so, the host must not vote with this data. Rebuild the host from its peers, if it has any.
   */
  readonly uncertain: boolean
}

/** A segment of a damaged log. */
export interface FoundSegment extends Segment {
  /** Whether its position is only an estimate. */
  readonly isGuessed: boolean
}

/**
 * Which parts of a group may have changed in an unreadable range, with no later record to show it.
 */
interface Doubt {
  entries: boolean
  hardState: boolean
}

/** A damaged log, read. */
export class SalvageScan {
  readonly groups: Groups = new Groups()
  readonly lost: LostStretch[] = []
  /** Every snapshot that the log names, by the number of its group, the latest record last. */
  readonly snapshots: Map<number, SnapshotMeta[]> = new Map()
  /** Numbers of groups that cannot be identified, or cannot start. */
  readonly nameless: number[] = []
  /** The number of the frame after the last one. */
  lsn = 1
  /** The position after the last frame. */
  end = 0
  readonly #doubts = new Map<number, Doubt>()
  readonly #meta: MetaSlot | undefined
  /** Whether both slots of `meta` can be read: a damaged one may be the newer, with a later vote. */
  readonly #hasBothSlots: boolean
  /** The end of the last unreadable range. */
  #lostUntil = -1
  /** Whether a position is an estimate, so that those in `meta` cannot be compared with those of the log. */
  readonly #isGuessed: boolean
  /** Whether the last valid frame of the segment that was read last marks a clean close. */
  #isClosed = false
  /** By group, a lower bound for the position of its last readable hard state. */
  readonly #hardStateFrom = new Map<number, number>()
  /**
   * For each group with an unreadable range since its last entry: the group's last index before the
   * first such range, and the position at which that range ends.
   */
  readonly #atLoss = new Map<number, { readonly last: LogIndex; readonly position: number }>()

  constructor(
    segments: readonly FoundSegment[],
    meta: MetaSlot | undefined,
    hasBothSlots: boolean,
  ) {
    this.#meta = meta
    this.#hasBothSlots = hasBothSlots
    this.#isGuessed = segments.some(({ isGuessed }) => isGuessed)
    const read = segmentReader()
    let before: Segment | undefined
    let wasSealed = false
    for (const segment of segments) {
      if (before !== undefined && segment.header.seq !== before.header.seq + 1)
        this.#lose(this.end, segment.header.start)
      const isSealed = this.#scan(read(segment), segment.isGuessed)
      if (segment === segments.at(-1)) this.#endLog(isSealed ?? wasSealed)
      else this.#endSegment(segment, isSealed ?? false)
      before = segment
      wasSealed = isSealed ?? false
    }
    this.nameless.push(...lostGroups(this.groups, meta, segments))
    this.#dropReplaced()
    for (const image of this.groups.byNumber.values()) this.#finishGroup(image)
  }

  /**
   * Keeps only the newest of several groups with one id. An id gets a new number only after its
   * group was dropped, so the record of that drop must have been lost.
   */
  #dropReplaced(): void {
    const { byNumber } = this.groups
    const ids = new Set<GroupId>()
    for (const { identity, number } of [...byNumber.values()].sort((a, b) => b.number - a.number)) {
      if (identity === undefined) continue
      if (ids.has(identity.id)) byNumber.delete(number)
      ids.add(identity.id)
    }
  }

  /** Returns whether the last valid frame announces another segment; `undefined` if there is no valid frame. */
  #scan(content: SegmentBytes, isGuessed: boolean): boolean | undefined {
    const { bytes, view, seed, end, header: segment } = content
    this.groups.nextNumber = Math.max(this.groups.nextNumber, segment.nextGroup)
    let offset = SEGMENT_HEADER_BYTES
    let isSealed: boolean | undefined
    this.#isClosed = false
    // A lower bound for the start of the segment. Each frame can raise it, because a frame never
    // lies before the position that it records as durable.
    let startMin = isGuessed ? Number.NEGATIVE_INFINITY : segment.start
    while (offset + FRAME_HEADER_BYTES <= end) {
      const header = readFrameHeader(view, bytes, offset, end, seed, offset)
      const records = header && readRecords(view, bytes, offset, end, seed, offset, header)
      if (records !== undefined && header !== undefined) {
        this.lsn = header.lsn + 1
        isSealed = (header.flags & FLAG_SEAL) !== 0
        this.#isClosed = (header.flags & FLAG_CLEAN) !== 0
        startMin = Math.max(startMin, header.durable - (offset - SEGMENT_HEADER_BYTES))
        for (const record of records) {
          const position = positionAt(segment, offset) + record.at - offset
          this.#apply(bytes, record, position)
          if (this.groups.byNumber.get(record.group)?.hardStateAt === position)
            this.#hardStateFrom.set(record.group, position - segment.start + startMin)
        }
        offset += header.bytes
        continue
      }
      // A valid header limits the extent of the damage after it.
      const next = header === undefined ? nextFrame(content, offset) : offset + header.bytes
      if (next === undefined) break
      this.#lose(positionAt(segment, offset), positionAt(segment, next))
      offset = next
    }
    this.end = positionAt(segment, offset)
    return isSealed
  }

  /**
   * Only the next header or the seal shows that a finished segment is complete. Zeros do not: a copy of a damaged
   * disk has them for the sectors that could not be read.
   */
  #endSegment({ header, end, file }: Segment, isSealed: boolean): void {
    const until = positionAt(header, end ?? file.size())
    if (end === undefined ? !isSealed : this.end < until) this.#loseRest(until)
  }

  /**
   * Records a loss at the end of the log, unless the log is known to end here. It may have been
   * longer in four cases:
   *
   * - The last valid frame is a seal, which announces another segment. A seal is read only if the
   *   next segment has no valid header.
   * - `meta` records a durable position beyond the end.
   * - A segment's position is an estimate, so the comparison with `meta` proves nothing.
   * - A slot of `meta` is damaged, and may have had a later position. Only a clean close then
   *   proves the end, because the next write would have overwritten that frame.
   */
  #endLog(isSealed: boolean): void {
    const durable = this.#meta?.durable ?? 0
    const isOpenEnded = !this.#hasBothSlots && !this.#isClosed
    const mayBeShort = isOpenEnded || this.#isGuessed || durable > this.end
    if (isSealed || mayBeShort) this.#loseRest(durable)
  }

  #loseRest(until: number): void {
    const from = this.end
    this.end = Math.max(from, until)
    this.#lose(from, this.end)
  }

  /** The state of any group may have changed in the lost part. */
  #lose(from: number, to: number): void {
    this.lost.push({ position: from, bytes: Math.max(0, to - from) })
    this.#lostUntil = Math.max(this.#lostUntil, to)
    for (const { number, last } of this.groups.byNumber.values()) {
      this.#doubts.set(number, { entries: true, hardState: true })
      if (!this.#atLoss.has(number)) this.#atLoss.set(number, { last, position: to })
    }
  }

  #doubt(number: number): Doubt {
    let doubt = this.#doubts.get(number)
    if (doubt === undefined)
      this.#doubts.set(number, (doubt = { entries: false, hardState: false }))
    return doubt
  }

  #apply(bytes: Uint8Array, record: RecordView, position: number): void {
    const { type, index, epoch, kind, payloadBytes } = record
    if (isOfNobody(this.groups, record)) return
    if (type === TYPE_ENTRY && index - this.groups.at(record.group).last > LOST_ENTRIES_MAX) {
      // As if its earlier segments were collected, the group is unknown until a later state record identifies it.
      this.groups.byNumber.delete(record.group)
    }
    const image = this.groups.at(record.group)
    const doubt = this.#doubt(record.group)
    const sound = payloadIsSound(bytes, record)
    if (type === TYPE_ENTRY) {
      if (doubt.entries || index !== image.last + 1) this.#resumeAfterLoss(image, index, epoch)
      doubt.entries = false
      this.#atLoss.delete(record.group)
      if (!image.append(index, epoch, kind, payloadBytes, position)) return
      if (!sound) image.table.markFaulty(index)
    } else if (type === TYPE_COPY) {
      this.#forgetReplaced(image, index, epoch)
      const isKept = image.place(index, epoch, kind, payloadBytes, position) && sound
      if (!isKept && index >= image.table.first && index <= image.last)
        image.table.markFaulty(index)
    } else if (!sound) this.#loseRecord(record, position)
    else this.#applyMetadata(image, doubt, bytes, record, position)
  }

  /**
   * Detects a lost truncation by a copy that collection has made. If the copy's epoch differs from
   * the epoch that the log had at that index, or at its end, entries may have been replaced in an
   * unreadable range. No entry from before that range is then reliable, and all are forgotten.
   * Collection copies entries in order, so the earlier entries that were still valid have copies
   * too.
   */
  #forgetReplaced(image: GroupImage, index: LogIndex, epoch: number): void {
    const { table, epochs, number } = image
    if (index < table.first || index > table.last || epochs.at(index) === epoch) return
    if (!table.isMissing(index)) return image.forgetBefore(this.#lostUntil)
    const loss = this.#atLoss.get(number)
    if (loss === undefined || index <= loss.last) return
    image.forgetBefore(loss.position)
    this.#atLoss.delete(number)
  }

  #applyMetadata(
    image: GroupImage,
    doubt: Doubt,
    bytes: Uint8Array,
    record: RecordView,
    position: number,
  ): void {
    const { type, index, epoch } = record
    const payload = payloadOf(bytes, record)
    if (type === TYPE_STATE) {
      const state = parsed(() => decodeGroupState(payload))
      if (state === undefined) return this.#loseRecord(record, position)
      image.setState(state, position)
      this.#noteSnapshot(record.group, state.previous)
      this.#noteSnapshot(record.group, state.snapshot)
      doubt.hardState = false
    } else if (type === TYPE_DROP) {
      this.groups.byNumber.delete(record.group)
      this.groups.dropped.add(record.group)
      this.snapshots.delete(record.group)
      this.#doubts.delete(record.group)
    } else if (type === TYPE_HARD_STATE) {
      image.setHardState(payload.slice(), position)
      doubt.hardState = false
    } else if (type === TYPE_TRUNCATE) image.truncate(index)
    else if (type === TYPE_COMPACT) compact(image, index, epoch, doubt)
    else if (type === TYPE_LOST)
      image.lose(index, parsed(() => decodeLost(payload)) ?? index, epoch, position)
    else if (type === TYPE_SNAPSHOT_LOST)
      image.loseSnapshot(parsed(() => decodeLostSnapshot(payload)) ?? '')
    else if (type === TYPE_SNAPSHOT) {
      const meta = parsed(() => decode(snapshotMetaCodec, payload))
      if (meta === undefined) this.#loseRecord(record, position)
      else {
        image.setSnapshot(meta)
        this.#noteSnapshot(record.group, meta)
      }
    } else {
      // An unknown record of a newer release is refused as at a start, unless it is marked
      // optional.
      applyRecord(this.groups, bytes, record, position)
    }
  }

  #noteSnapshot(group: number, meta: SnapshotMeta | undefined): void {
    if (meta === undefined) return
    const noted = this.snapshots.get(group)
    if (noted === undefined) this.snapshots.set(group, [meta])
    else noted.push(meta)
  }

  /** A record exists, but its content is damaged. */
  #loseRecord(record: RecordView, position: number): void {
    this.lost.push({ position, bytes: record.payloadBytes })
    this.#lostUntil = Math.max(this.#lostUntil, position)
    if (record.type === TYPE_HARD_STATE) this.#doubt(record.group).hardState = true
    else this.#doubts.set(record.group, { entries: true, hardState: true })
  }

  /**
   * Handles a group's first entry after an unreadable range, which may have held a truncation.
   *
   * Example: entries 1 to 5 have epoch 1, and the next readable entry is 8. If it has epoch 1 too,
   * nothing was replaced, since a replacement begins a later epoch, and only 6 and 7 are lost. If
   * it has epoch 2, the new leader may have replaced any of 1 to 5, so they count as lost as well.
   *
   * Entries up to a snapshot are committed, and are kept if the log has the snapshot's epoch at its
   * index. Otherwise the snapshot may have been taken after the loss, of the entries that replaced
   * them.
   */
  #resumeAfterLoss(image: GroupImage, index: LogIndex, epoch: number): void {
    const { table, epochs } = image
    if (table.last < table.first && image.identity === undefined) return
    image.truncate(index)
    const known = table.last
    const isSame = known < table.first || epochs.at(known) === epoch
    const { index: covered, epoch: coveredEpoch } = image.snapshot ?? { index: 0, epoch: 0 }
    const agrees = covered <= known && epochs.at(covered) === coveredEpoch
    // Their epochs are dropped too, or they could match replaced entries that a peer still has.
    if (!isSame) image.truncate(Math.max(table.first, agrees ? covered + 1 : 0))
    if (table.last + 1 < index) image.lose(table.last + 1, index - 1, epoch, -1)
    if (covered + 1 >= table.first && covered < index) epochs.put(covered, coveredEpoch)
  }

  /** Takes the hard state from `meta` if that is newer, and marks missing entries as faulty. */
  #finishGroup(image: GroupImage): void {
    const { number, table, identity } = image
    if (identity === undefined) {
      this.nameless.push(number)
      return
    }
    const doubt = this.#doubt(number)
    const copy = this.#meta?.hardStates.find(({ group }) => group === number)
    const known = this.#hardStateFrom.get(number) ?? -1
    const isNewer = copy !== undefined && copy.position > known
    // The copy in `meta` was the group's newest hard state at the slot's durable position, so it
    // settles losses before that position. A later loss may have held a vote whose copy was in the
    // other slot, which may be damaged.
    const isCurrent = copy !== undefined && (this.#meta?.durable ?? 0) >= this.#lostUntil
    if (copy !== undefined && isNewer) image.setHardState(copy.bytes, copy.position)
    if (isCurrent) doubt.hardState = false
    for (const index of table.missing()) table.markFaulty(index)
  }

  /** Adds the doubts of earlier salvages, by the numbers of groups. */
  keepDoubts(numbers: readonly number[]): void {
    for (const number of numbers) this.#doubts.set(number, { entries: true, hardState: true })
  }

  /** The numbers of the groups that may have lost more than their faulty entries. */
  uncertain(): readonly number[] {
    return [...this.groups.byNumber.keys()].filter((number) => this.#isUncertain(number))
  }

  #isUncertain(number: number): boolean {
    const { entries, hardState } = this.#doubt(number)
    return entries || hardState
  }

  /** What can be kept of each group. */
  describe(): readonly SalvagedGroup[] {
    return [...this.groups.byNumber.values()].flatMap((image) => {
      const { identity, first, last, table, number } = image
      if (identity === undefined) return []
      const faulty = table.faults(first, last)
      const uncertain = this.#isUncertain(number)
      return [{ id: identity.id, firstIndex: first, lastIndex: last, faulty, uncertain }]
    })
  }
}

/**
 * Applies a compaction record. A log keeps the epoch of the entry before its first entry, for
 * matching with other replicas. That epoch is unknown, as after a compaction beyond the end, if the
 * entry is missing or may have been replaced in an unreadable range.
 */
function compact(image: GroupImage, to: LogIndex, retained: LogIndex, doubt: Doubt): void {
  const { table, epochs } = image
  const base = retained - 1
  const isHeld = base >= table.first && base <= table.last
  const isUnknown = isHeld && (doubt.entries || table.isMissing(base))
  // A compaction below the first entry changed nothing, but its record shows an earlier one, which may be lost.
  image.compact(Math.max(to, base), retained)
  if (isUnknown && table.first === retained) epochs.put(base, UNKNOWN_EPOCH)
}

/** Where the next valid frame starts; `undefined` where there is none. */
function nextFrame(content: SegmentBytes, from: number): number | undefined {
  const { bytes, view, seed, end } = content
  if (isZero(bytes, from, end)) return undefined
  for (let at = from + ALIGNMENT; at + FRAME_HEADER_BYTES <= end; at += ALIGNMENT) {
    if (readFrameHeader(view, bytes, at, end, seed, at) !== undefined) return at
  }
  return undefined
}

function parsed<T>(parse: () => T): T | undefined {
  try {
    return parse()
  } catch (error) {
    if (isQuorateError(error)) return undefined
    throw error
  }
}

/** The error for a store that is too damaged to salvage. */
export function hopeless(directory: string, why: string): QuorateError {
  return new QuorateError(
    'STORAGE_CORRUPT',
    `${directory} cannot be repaired: ${why}; rebuild this host from its peers`,
  )
}
