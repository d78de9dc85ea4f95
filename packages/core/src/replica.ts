// The interface between a store and one replicated group, so that a store can use another engine.
import type { ConsensusStatus, ReadMode, Role } from './consensus.ts'
import type { EventSource } from './emitter.ts'
import type { QuorateError } from './errors.ts'
import type { Epoch, GroupId, LogIndex, NodeId } from './ids.ts'
import type { AbortOptions, Closeable } from './lifecycle.ts'
import type { Membership, MembershipTarget } from './membership.ts'

/** Options of a call with a deadline. */
export interface CallOptions extends AbortOptions {
  /**
   * Timeout in milliseconds.
   *
   * @defaultValue 10,000
   */
  readonly timeoutMs?: number | undefined
}

/** Options of a proposal. */
export interface ProposeOptions extends CallOptions {
  /**
   * Whether a follower forwards the command to the leader's host, following at most two changes of
   * leader.
   *
   * The command is never resent once it may have arrived.
   *
   * @defaultValue `false`
   */
  readonly forward?: boolean | undefined
  /**
   * Declares that the command is a batch of this many operations, 1 to 65,535, which count
   * separately towards `pendingCallsMax` and the next snapshot.
   *
   * Cannot be combined with `forward`.
   */
  readonly batchSize?: number | undefined
}

/** Options of {@link Replica.transferLeadership}. */
export interface TransferOptions extends CallOptions {
  /**
   * Keeps leading until the target responds and has replayed its log, so that calls do not wait for a restarted host.
   *
   * @defaultValue false
   */
  readonly waitUntilReady?: boolean | undefined
}

/** The events of a replica, by name. */
export interface ReplicaEvents {
  /**
   * Role, leader or epoch changed.
   *
   * After a fast failover, the successor emits it only when it stops being provisional, so that its
   * predecessor has stepped down. See {@link ConsensusStatus.isProvisional}.
   */
  leadership: { readonly role: Role; readonly leader: NodeId | undefined; readonly epoch: Epoch }
  /** The current membership changed. */
  membership: Membership
  /** A snapshot was taken or installed. */
  snapshot: { readonly index: LogIndex; readonly cause: 'taken' | 'installed' }
  /** The replica stopped permanently with this error. */
  failed: QuorateError
}

/**
 * One member of a consensus group.
 *
 * @example
 * ```ts
 * import type { Replica } from '@quorate/core'
 *
 * declare const replica: Replica
 * replica.on('leadership', ({ role, leader }) => console.log(role, leader))
 * ```
 */
export interface Replica extends Closeable, EventSource<ReplicaEvents> {
  /** ID of the replica's host. */
  readonly id: NodeId
  /** ID of the replica's group. */
  readonly group: GroupId
  /** Returns the local consensus status without contacting peers. */
  consensus(): ConsensusStatus
  /**
   * Replicates and applies a command.
   *
   * After `NOT_LEADER`, `PROPOSAL_DROPPED`, `LIMIT_EXCEEDED` or `NO_SPACE`, the command was not
   * applied and never will be.
   *
   * @returns The state machine's result on this replica, or on the leader if the command was
   *   forwarded.
   * @throws `NOT_LEADER` if the replica is not the leader. `details.leader` names the leader, if
   *   known.
   * @throws `PROPOSAL_DROPPED` if the command was dropped, usually during a leader change.
   * @throws `LIMIT_EXCEEDED` if the command is too large or too many commands are pending.
   * @throws `NO_SPACE` if the host is short of disk space.
   * @throws `OUTCOME_UNKNOWN` after a timeout, abort, leader change or close. The command may have
   *   been applied or may be applied later.
   * @example
   * ```ts
   * import { encodeUtf8, type Replica } from '@quorate/core'
   *
   * declare const replica: Replica
   * const result = await replica.propose(encodeUtf8('add'), { forward: true })
   * ```
   */
  propose(command: Uint8Array, options?: ProposeOptions): Promise<Uint8Array>
  /**
   * Waits until a local read has the consistency that `mode` requires.
   *
   * A barrier does not settle a proposal that failed with `OUTCOME_UNKNOWN`. Even if the read does
   * not show the command, a later leader may adopt it from an earlier leader's log.
   *
   * An entry that is already in any replica's log is either applied before a later successful
   * proposal or never applied.
   *
   * @returns The applied index.
   * @throws `NOT_LEADER` if the read needs the leader and this replica is not the leader.
   * @throws `NO_QUORUM` if no leader or quorum confirms the read.
   * @throws `TIMEOUT` if the deadline passes.
   * @throws `ABORTED` if the signal aborts.
   * @throws `CLOSED` if the replica is closed.
   * @example
   * ```ts
   * import type { Replica } from '@quorate/core'
   *
   * declare const replica: Replica
   * const appliedIndex = await replica.readBarrier('quorum')
   * ```
   */
  readBarrier(mode: ReadMode, options?: CallOptions): Promise<LogIndex>
  /**
   * Passes a linearizable read barrier if that needs no wait, and returns whether it has.
   *
   * After `true`, the caller may read the state machine synchronously. Otherwise it must call `readBarrier`.
   *
   * @internal
   */
  tryReadBarrier?(): boolean
  /**
   * Waits for a read barrier, then queries the state machine.
   *
   * @param options `mode` is `quorum` by default.
   * @example
   * ```ts
   * import { encodeUtf8, type Replica } from '@quorate/core'
   *
   * declare const replica: Replica
   * const result = await replica.query(encodeUtf8('total'), { mode: 'lease' })
   * ```
   */
  query(
    query: Uint8Array,
    options?: CallOptions & { readonly mode?: ReadMode | undefined },
  ): Promise<Uint8Array>
  /**
   * Changes the members of the group.
   *
   * @returns The final membership, once it is committed.
   * @throws `CONFLICT` if the version is not `expectedVersion` or another change is in progress.
   * @throws `INVALID_MEMBERSHIP` if the target is invalid.
   * @throws `UNAVAILABLE` if this host gets no address of a new voter within the timeout, or ten seconds.
   * @throws `NOT_LEADER` if the replica is not the leader.
   * @throws `OUTCOME_UNKNOWN` if the call ends while the change may still commit.
   * @example
   * ```ts
   * import type { Replica } from '@quorate/core'
   *
   * declare const replica: Replica
   * await replica.changeMembership({ voters: ['a', 'b', 'd'] })
   * ```
   */
  changeMembership(
    target: MembershipTarget,
    options?: CallOptions & {
      /** Makes the change only if the current membership has this `version`. */
      readonly expectedVersion?: number | undefined
    },
  ): Promise<Membership>
  /**
   * Transfers leadership to a voter, and resolves when that voter leads.
   *
   * @param to Target, by default the voter with the longest log.
   * @throws `CONFLICT` if another transfer is in progress, or the target's host is closing, has a
   *   full or nearly full disk, or has stalled.
   * @throws `NOT_LEADER` if the replica is not the leader.
   * @throws `INVALID_ARGUMENT` if the target cannot lead.
   * @throws `TIMEOUT` if the target does not take over in time.
   * @throws `UNAVAILABLE` if a replica other than the target is elected.
   * @example
   * ```ts
   * import type { Replica } from '@quorate/core'
   *
   * declare const replica: Replica
   * await replica.transferLeadership('b')
   * ```
   */
  transferLeadership(to?: NodeId, options?: TransferOptions): Promise<void>
  /**
   * Takes a snapshot of the applied state and compacts the log.
   *
   * @returns The snapshot's index, once the snapshot is durable.
   * @throws `CONFLICT` while the replica's state or log is being restored, as during `refill`.
   * @example
   * ```ts
   * import type { Replica } from '@quorate/core'
   *
   * declare const replica: Replica
   * const index = await replica.takeSnapshot()
   * ```
   */
  takeSnapshot(options?: AbortOptions): Promise<LogIndex>
  /**
   * Replaces the replica's state with a peer's snapshot (state transfer).
   *
   * Use this method if the state may be damaged. During the transfer, the replica votes but applies
   * no entries.
   *
   * @returns The snapshot's index, once the snapshot is installed.
   * @throws `CONFLICT` if a state transfer is in progress, or on the leader, which must transfer
   *   leadership first.
   * @throws `NOT_SUPPORTED` on a witness, which stores no state.
   * @throws `UNAVAILABLE` if no leader is found.
   * @throws `TIMEOUT` if the deadline passes. The transfer may still complete.
   * @throws `ABORTED` if the signal aborts. The transfer may still complete.
   * @example
   * ```ts
   * import type { Replica } from '@quorate/core'
   *
   * declare const replica: Replica
   * if (replica.consensus().role === 'leader') {
   *   await replica.transferLeadership()
   * }
   * await replica.refill({ timeoutMs: 60_000 })
   * ```
   */
  refill(options?: CallOptions): Promise<LogIndex>
  /**
   * Changes the consensus algorithm of the running group, which must have been started with `switchable`.
   *
   * The call works on any member, and can be repeated. It resolves once the new algorithm has a
   * leader. Every replica of `createHost` has this method.
   *
   * @throws `NOT_SUPPORTED` if a member cannot run the algorithm. Nothing has changed.
   * @throws `TIMEOUT` if a member is down or not ready, which the message names. If a quorum was lost
   *   during the call, the change may still complete.
   */
  changeConsensus?(algorithm: string, options?: CallOptions): Promise<void>
}
