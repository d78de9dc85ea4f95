// The immutable description of one group's log, and how a batch changes it.
import type { EpochRun, GroupAlgorithm, LogIndex, SnapshotMeta, WriteBatch } from '@quorate/core'
import { assert, defined } from '@quorate/core'

/** A finished snapshot and its name in the snapshot store. */
export interface StoredSnapshot {
  readonly name: string
  readonly meta: SnapshotMeta
}

/** Everything about a group except the bytes of its entries and snapshot. */
export interface GroupState {
  readonly algorithm: GroupAlgorithm
  readonly first: LogIndex
  readonly last: LogIndex
  /** The epochs from `first - 1` to `last`. */
  readonly epochs: readonly EpochRun[]
  /** The indexes of the membership entries. */
  readonly memberships: readonly LogIndex[]
  readonly hardState: Uint8Array | undefined
  readonly snapshot: StoredSnapshot | undefined
}

/** A batch whose snapshot has been looked up. */
export interface Change extends Omit<WriteBatch, 'seq' | 'snapshot'> {
  /** Absent if the adapter itself makes the change. */
  readonly seq?: number
  readonly snapshot: StoredSnapshot | undefined
}

/** The state of a group that was never written. */
export function emptyState(algorithm: GroupAlgorithm): GroupState {
  const epochs = [{ from: 0, epoch: 0 }]
  return {
    algorithm,
    first: 1,
    last: 0,
    epochs,
    memberships: [],
    hardState: undefined,
    snapshot: undefined,
  }
}

/** Returns the state after a change. Throws if the change breaks the caller's side of the storage contract. */
export function applyChange(
  state: GroupState,
  change: Change,
  algorithm: GroupAlgorithm,
): GroupState {
  const { truncateFrom, compactTo, hardState = state.hardState, snapshot = state.snapshot } = change
  let { first, last, epochs, memberships } = state
  if (truncateFrom !== undefined) {
    assert(truncateFrom >= first, 'a batch must not truncate compacted entries')
    last = Math.min(last, truncateFrom - 1)
    epochs = epochs.filter(({ from }) => from < truncateFrom)
    memberships = memberships.filter((index) => index < truncateFrom)
  }
  const covered = snapshot?.meta.index ?? 0
  assert(covered >= (state.snapshot?.meta.index ?? 0), 'a snapshot must not replace a newer one')
  if (compactTo !== undefined && compactTo >= first) {
    assert(compactTo <= covered, 'a batch must not compact past the snapshot')
    assert(
      compactTo <= last || compactTo === covered,
      'an emptied log must continue at the snapshot',
    )
    const base =
      compactTo <= last ? epochs.findLast(({ from }) => from <= compactTo) : snapshot?.meta
    const { epoch } = defined(base, 'a compacted index has an epoch')
    epochs = [{ from: compactTo, epoch }, ...epochs.filter(({ from }) => from > compactTo)]
    memberships = memberships.filter((index) => index > compactTo)
    first = compactTo + 1
    last = Math.max(last, compactTo)
  }
  for (const { index, epoch, kind } of change.append) {
    assert(index === last + 1, 'entries must follow the log without a gap')
    last = index
    if (epoch !== epochs.at(-1)?.epoch) epochs = epochs.concat({ from: index, epoch })
    if (kind === 'membership') memberships = memberships.concat(index)
  }
  return { algorithm, first, last, epochs, memberships, hardState, snapshot }
}
