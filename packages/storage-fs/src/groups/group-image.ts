// The durable state of one group: its metadata, and the positions of its entries. Recovery and completed writes update
// it through the same methods, so they cannot disagree.
import type { Epoch, GroupAlgorithm, GroupId, LogIndex, SnapshotMeta } from '@quorate/core'
import { entryKindByte } from '@quorate/core'
import { EntryTable } from './entry-table.ts'
import { EpochRuns } from './epoch-runs.ts'
import type { GroupState } from './group-state.ts'

const MEMBERSHIP = entryKindByte('membership')

/** A part of a group that was found damaged and has not been replaced since. */
export type DamagedPart = 'state' | 'hardState' | 'snapshot'

/** The fallback once `next` is current: the snapshot that it replaces, unless that is lost or the same file. */
export function fallbackAfter(
  { snapshot, snapshotLost, previous }: Pick<GroupState, 'snapshot' | 'snapshotLost' | 'previous'>,
  next: SnapshotMeta,
): SnapshotMeta | undefined {
  const kept = snapshotLost || next.id === snapshot?.id ? previous : snapshot
  // One file cannot be its own fallback.
  return kept?.id === next.id ? undefined : kept
}

/** The durable state of one incarnation of a group. */
export class GroupImage {
  /** Identifies this incarnation in the log, and is never reused. */
  readonly number: number
  /**
   * Undefined until the record with the group's state has been read, which may be later in the log.
   */
  identity: { readonly id: GroupId; readonly algorithm: GroupAlgorithm } | undefined
  hardState: Uint8Array | undefined
  hardStateAt = -1
  snapshot: SnapshotMeta | undefined
  /** Whether `snapshot` is known to be damaged, so that it must not become the fallback. */
  snapshotLost = false
  previous: SnapshotMeta | undefined
  /** The first index that callers see. */
  first: LogIndex = 1
  /** The position of the newest state record. Earlier metadata records of the group are obsolete. */
  stateAt = -1
  /**
   * The position of the record with the epoch of the entry before the first one: that entry itself,
   * or a state record. Infinite if the epoch is not needed.
   */
  baseAt: number = Number.POSITIVE_INFINITY
  /** Parts whose newest record is damaged, with that record's position. */
  readonly damaged: Map<DamagedPart, number> = new Map()
  readonly table: EntryTable = new EntryTable(1)
  readonly epochs: EpochRuns = new EpochRuns(0, 0)
  /** Payload bytes of the entries in the table. */
  entryBytes = 0
  #membership: LogIndex[] = []
  /** The index at which a compaction emptied the log, if the record of the snapshot with its epoch was not read. */
  #unknownBase: LogIndex | undefined

  constructor(number: number) {
    this.number = number
  }

  get last(): LogIndex {
    return this.table.last
  }

  /** The indexes of membership entries that callers see, in order. */
  get membershipIndexes(): readonly LogIndex[] {
    return this.#membership.filter((index) => index >= this.first)
  }

  /** The content of a state record: everything except the entries. */
  state(): GroupState {
    const { identity, hardState, snapshot, snapshotLost, previous, first, table } = this
    if (identity === undefined) throw new Error('a group without identity has no state')
    const baseEpoch = this.epochs.at(table.first - 1)
    return {
      ...identity,
      hardState,
      snapshot,
      snapshotLost,
      previous,
      first,
      retained: table.first,
      last: table.last,
      baseEpoch,
    }
  }

  /** Applies a state record at `position`. Entries whose position is unknown count as missing. */
  setState(state: GroupState, position: number): void {
    this.identity = { id: state.id, algorithm: state.algorithm }
    this.setHardState(state.hardState, position)
    this.snapshot = state.snapshot
    this.snapshotLost = state.snapshotLost
    this.previous = state.previous
    this.damaged.clear()
    this.stateAt = position
    this.#unknownBase = undefined
    const { table, epochs } = this
    if (table.last < table.first) {
      table.dropBefore(state.retained)
      table.truncate(state.retained)
      epochs.reset(state.retained - 1, state.baseEpoch)
    }
    this.truncate(state.last + 1)
    this.#dropBefore(state.retained)
    this.baseAt = position
    table.extendFront(state.retained)
    epochs.extendFront(state.retained - 1, state.baseEpoch)
    while (table.last < state.last) table.pushHole()
    this.first = state.first
  }

  /** Appends an entry; returns `false` if its index does not continue the log. */
  append(index: LogIndex, epoch: Epoch, kind: number, size: number, position: number): boolean {
    const { table } = this
    if (index !== table.last + 1) {
      // The records before it may be in segments that are gone; a state record follows then.
      if (this.identity !== undefined || table.last >= table.first) return false
      table.dropBefore(index)
      if (table.first !== index) return false
      // `first` stays: earlier entries may exist, and a compaction up to one of them must apply.
      this.epochs.reset(index - 1, 0)
    }
    table.push(position, size, kind)
    this.epochs.push(index, epoch)
    this.entryBytes += size
    if (kind === MEMBERSHIP) this.#membership.push(index)
    return true
  }

  /** Points an entry to its copy at `position`; returns `false` if the entry has been removed or replaced since. */
  place(index: LogIndex, epoch: Epoch, kind: number, size: number, position: number): boolean {
    const { table, epochs } = this
    // A salvaged log may have had the state of a group in one segment only, which may be gone.
    if (this.identity === undefined && this.append(index, epoch, kind, size, position)) return true
    if (index < table.first || index > table.last) return false
    if (table.isMissing(index)) {
      epochs.put(index, epoch)
      this.entryBytes += size
      if (kind === MEMBERSHIP) this.#membership = [...this.#membership, index].sort((a, b) => a - b)
    } else if (epochs.at(index) !== epoch) return false
    table.place(index, position, size, kind)
    return true
  }

  /** Marks entries as lost, and extends the log if they lie after its end. */
  lose(first: LogIndex, last: LogIndex, epoch: Epoch, position: number): void {
    const { table, epochs } = this
    for (let index = Math.max(first, table.first); index <= last; index++) {
      if (index > table.last) {
        table.push(position, 0, 0)
        epochs.push(index, epoch)
      } else if (table.isMissing(index)) {
        epochs.put(index, epoch)
        table.place(index, position, 0, 0)
      }
      table.markFaulty(index)
    }
  }

  /** Marks the entries whose records lie before a log position as missing. */
  forgetBefore(position: number): void {
    const { table } = this
    for (const index of table.before(position)) {
      this.#forget(index, index)
      table.place(index, -1, 0, 0)
    }
    this.#membership = this.#membership.filter((index) => !table.isMissing(index))
  }

  /** Sets the position of the record about an unreadable entry. */
  moveLost(index: LogIndex, position: number): void {
    this.entryBytes -= this.table.size(index)
    this.table.place(index, position, 0, 0)
    this.table.markFaulty(index)
  }

  /** Replaces the hard state. */
  setHardState(bytes: Uint8Array | undefined, position: number): void {
    this.hardState = bytes
    this.hardStateAt = position
    this.damaged.delete('hardState')
  }

  /** Replaces the current snapshot, which becomes the fallback. */
  setSnapshot(meta: SnapshotMeta): void {
    this.previous = fallbackAfter(this, meta)
    this.snapshot = meta
    this.snapshotLost = false
    this.damaged.delete('snapshot')
  }

  /** Records that the current or the previous snapshot is damaged. */
  loseSnapshot(id: string): void {
    if (id === this.snapshot?.id) this.snapshotLost = true
    else if (id === this.previous?.id) this.previous = undefined
  }

  /** Removes every entry from `from` on. */
  truncate(from: LogIndex): void {
    if (from > this.table.last) return
    this.#forget(Math.max(from, this.table.first), this.table.last)
    this.table.truncate(from)
    this.epochs.truncate(from)
    this.#membership = this.#membership.filter((index) => index < from)
  }

  /** Hides every entry up to `to`, and removes those before `retained`. */
  compact(to: LogIndex, retained: LogIndex): void {
    if (to + 1 <= this.first) return
    if (to > this.table.last) {
      this.#forget(this.table.first, this.table.last)
      this.table.dropBefore(to + 1)
      this.epochs.reset(to, this.snapshot?.index === to ? this.snapshot.epoch : 0)
      this.#unknownBase = this.snapshot?.index === to ? undefined : to
      this.baseAt = Number.POSITIVE_INFINITY
      this.#membership = []
      this.previous = undefined
    } else this.#dropBefore(retained)
    this.first = to + 1
  }

  /**
   * Lets the log begin after its snapshot if the epoch before its first entry is unknown: a follower whose log ends
   * there would never match a wrong one.
   */
  skipUnknownBase(): void {
    const { snapshot, first, last } = this
    if (this.#unknownBase !== first - 1 || snapshot === undefined || snapshot.index > last) return
    if (snapshot.index === first - 1) this.epochs.put(snapshot.index, snapshot.epoch)
    this.first = snapshot.index + 1
  }

  /** Whether there is a previous snapshot with all entries after it. */
  get canFallBack(): boolean {
    const { previous, table } = this
    return (
      previous !== undefined && previous.index + 1 >= table.first && previous.index <= table.last
    )
  }

  /** Its state after {@link GroupImage.dropFallback}. */
  stateWithoutFallback(): GroupState {
    const baseEpoch = this.epochs.at(this.first - 1)
    return { ...this.state(), previous: undefined, retained: this.first, baseEpoch }
  }

  /** Forgets the previous snapshot, and the entries that callers no longer see. */
  dropFallback(): void {
    this.previous = undefined
    this.#dropBefore(this.first)
  }

  /** Makes the previous snapshot the current one. */
  fallBack(): boolean {
    const { previous } = this
    if (previous === undefined || !this.canFallBack) return false
    this.snapshot = previous
    this.snapshotLost = false
    this.previous = undefined
    this.first = previous.index + 1
    return true
  }

  #dropBefore(retained: LogIndex): void {
    if (retained <= this.table.first) return
    this.#forget(this.table.first, Math.min(retained - 1, this.table.last))
    const past = retained - 1 > this.table.last
    if (!past) {
      if (!this.table.isMissing(retained - 1)) this.baseAt = this.table.position(retained - 1)
      this.epochs.dropBefore(retained - 1)
    }
    this.table.dropBefore(retained)
    if (past) this.epochs.reset(retained - 1, 0)
    this.#membership = this.#membership.filter((index) => index >= retained)
  }

  #forget(first: LogIndex, last: LogIndex): void {
    for (let index = first; index <= last; index++) this.entryBytes -= this.table.size(index)
  }
}
