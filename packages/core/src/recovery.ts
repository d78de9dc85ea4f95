// What an algorithm provides for recovery from quorum loss and for `switchable`: pure functions over the state of a stopped replica.
import type { Epoch, LogIndex, NodeId } from './ids.ts'
import type { Membership } from './membership.ts'
import type { DurableState } from './storage.ts'

/** Status of a replica and its group, derived from stored state. */
export interface StoredReplicaStatus {
  /**
   * Sort key for the replicas of a group, compared element by element.
   *
   * The highest-ranked replica has every committed entry that the others have.
   */
  readonly rank: readonly number[]
  /** The last membership known to be committed, followed by the last one in the log. */
  readonly memberships: readonly [committed: Membership, last: Membership]
  /** Whether the replica started empty and has not been admitted yet, so that it does not count towards a quorum. */
  readonly isJoining: boolean
  /** Whether the log lacks commands that the replica acknowledged, as on a witness or during a repair. */
  readonly lacksEntries: boolean
}

/** The result of {@link ConsensusRecovery.forceCommit}. */
export interface ForcedCommit {
  /** The epoch that the appended entries must carry. */
  readonly epoch: Epoch
  /** Replaces the stored hard state. */
  readonly hardState: Uint8Array
}

/** A log that another algorithm has written, and whose entries are all committed. */
export interface CommittedLog {
  /** Index of the last committed entry, which may be in a snapshot. Further entries follow only if the replica `isJoining` after a repair. */
  readonly index: LogIndex
  /** The epoch at which the replica starts; at least that of the last entry. */
  readonly epoch: Epoch
  /** The membership before the first entry, if the replica knows it. */
  readonly initial: Membership | undefined
  /** Whether the replica started empty, and must be admitted before it counts towards a quorum. */
  readonly isJoining: boolean
}

/** Reads and rewrites an algorithm's hard state offline. */
export interface ConsensusRecovery {
  /**
   * Describes the replica of host `id`.
   *
   * `state` must have a hard state.
   */
  inspect(id: NodeId, state: DurableState): StoredReplicaStatus
  /**
   * Creates the hard state of a sole voter whose log is committed up to `index`.
   *
   * The caller writes it in one batch with the entries after `state.lastIndex`, which carry the
   * returned epoch and the new membership.
   *
   * @param initial The first membership, if the group has no hard state yet.
   */
  forceCommit(state: DurableState, index: LogIndex, initial: Membership): ForcedCommit
  /**
   * Creates the hard state of a replica that continues another algorithm's log, and has not voted yet.
   *
   * The replica must help to elect no leader whose epoch is below `log.epoch`. Provide this method only
   * if every election needs a majority of the voters, and only a leader decides what is committed.
   * Without it, `switchable` refuses the algorithm.
   */
  takeOver?(log: CommittedLog): Uint8Array
}
