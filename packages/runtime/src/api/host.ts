// The contract of a host: one process's share of a cluster. It runs many groups over one transport
// and one storage, and has the calls between hosts that stores need.
import type {
  AbortOptions,
  CallOptions,
  Clock,
  ClusterId,
  Closeable,
  ConsensusFactory,
  EventSource,
  GroupId,
  HostStorage,
  Limits,
  LogFields,
  Logger,
  MembershipTarget,
  Metrics,
  NodeId,
  QuorateError,
  Random,
  Replica,
  StateMachine,
  Tracer,
  Transport,
  Unsubscribe,
} from '@quorate/core'
import type { GroupGuard, GuardHandle } from './guard.ts'

/** What a host is made of. */
export interface HostOptions {
  /** This host's name, unique in the cluster and never reused. */
  readonly id: NodeId
  /** The cluster. Default `'quorate'`. */
  readonly cluster?: ClusterId | undefined
  /** How it reaches other hosts. The host starts it and closes it. */
  readonly transport: Transport
  /** Where it keeps what must survive. The host opens it and closes it. */
  readonly storage: HostStorage
  /**
   * Declares that this host has lost its storage: peers that have seen the lost one accept another.
   * Its votes and acknowledgements are lost, so its replicas are created without `members`, and
   * wait until a leader readmits them; `members` are refused, since an old group cannot be
   * distinguished from a new one. To create a new group here, open the host without this option
   * once its replicas have caught up. Stores detect a lost disk without it. Default `false`.
   */
  readonly rejoin?: boolean | undefined
  /** Limits to replace. Default: `defaultLimits`. */
  readonly limits?: Partial<Limits> | undefined
  /** Time. Default: the platform's. */
  readonly clock?: Clock | undefined
  /** Randomness. Default: from the platform's entropy. */
  readonly random?: Random | undefined
  /** Where log lines go; an instance of pino fits. Default: nowhere. */
  readonly logger?: Logger | undefined
  /** Where measurements go. Default: nowhere. */
  readonly metrics?: Metrics | undefined
  /** Where the protocols' events go. Default: nowhere. */
  readonly tracer?: Tracer | undefined
  /**
   * How long `drain` and `close` may take to complete pending calls and to transfer leadership, in
   * milliseconds; 0: no transfer. Default 1,000.
   */
  readonly drainTimeoutMs?: number | undefined
  /**
   * How long disks, sockets and state machines may take to finish after that, in milliseconds;
   * after this time, `close` rejects with `TIMEOUT`. Default 5,000.
   */
  readonly closeTimeoutMs?: number | undefined
  /**
   * A write that is pending for this many milliseconds counts as a failed disk: all replicas stop with `STORAGE_FAILED`. At
   * least 5,000; `Infinity` waits for ever. Default 20,000.
   */
  readonly diskTimeoutMs?: number | undefined
}

/** What a replica is made of. */
export interface ReplicaOptions {
  /** The id of the consensus group; the same on all its hosts. */
  readonly group: GroupId
  /** The algorithm, the same at every member. */
  readonly consensus: ConsensusFactory
  /** The program that is replicated. */
  readonly stateMachine: StateMachine
  /** The members of a new group, the same at each of them. `undefined` where this host joins an existing group, as on a host that rejoins. */
  readonly members?: MembershipTarget | undefined
  /**
   * Whether this host certainly had no replica of the group before it lost its data: then `members` are allowed on a host
   * that rejoins, and count on a storage that was repaired (`mayLackGroups`). Default `false`.
   */
  readonly isNew?: boolean | undefined
  /** When to take snapshots and compact. */
  readonly snapshots?: SnapshotPolicy | undefined
  /**
   * Estimates the bytes of a snapshot of the current state. With it, the host frees disk space after deletes and reserves
   * enough for the next snapshot. Must be fast and must not throw. Default: the size of the newest snapshot.
   */
  readonly stateBytes?: (() => number) | undefined
  /**
   * Whether a command may grow the state. Such commands are refused while any connected member is low on disk space, and
   * others, such as deletes, are accepted. Default: all commands are refused, but only while a quorum needs such a member.
   */
  readonly mayGrow?: ((command: Uint8Array) => boolean) | undefined
  /** Lowers the host's limit `logWindowBytesMax` for this replica, so that many groups can share a budget. */
  readonly logWindowBytesMax?: number | undefined
  /** Added to the log lines of this replica, such as the name of its store. */
  readonly logFields?: LogFields | undefined
}

/** When a replica takes a snapshot of its state machine and drops the log before it. A `DurableStateMachine` is flushed instead. The host also compacts earlier to free disk space. */
export interface SnapshotPolicy {
  /** After this many applied payload bytes. Default 67,108,864 (64 MiB). */
  readonly everyBytes?: number | undefined
  /** After this many applied entries. Default: 100,000, or up to 250,000 until they have twice the bytes of the last snapshot. */
  readonly everyEntries?: number | undefined
  /**
   * This many entries before a snapshot are kept for followers that lag a little, unless disk space is short. Default:
   * up to 1,000 within 8 MiB, and all that a lagging or absent member needs while they are smaller than the state.
   */
  readonly keepEntries?: number | undefined
  /**
   * Whether the first snapshot is taken as soon as an entry is applied. For a state machine that begins with a state from
   * options: a log that is replayed from its first entry would lead to another state once the options have changed.
   * Default `false`.
   */
  readonly initial?: boolean | undefined
}

/**
 * Answers calls of other hosts. The caller gets the code and message of its errors; an error
 * without a code becomes `OUTCOME_UNKNOWN`, because the handler may have had an effect.
 */
export type CallHandler = (
  request: Uint8Array,
  context: { readonly from: NodeId; readonly signal: AbortSignal },
) => Promise<Uint8Array> | Uint8Array

/** The events of a host, by name. */
export interface HostEvents {
  /** A connection to a peer was made or lost. */
  peer: { readonly peer: NodeId; readonly state: 'reachable' | 'unreachable' }
  /** A replica has stopped for good. */
  replicaFailed: { readonly group: GroupId; readonly error: QuorateError }
}

/** Why a host is not well. */
export interface HealthReason {
  /**
   * The problem. `NOT_OPEN`: the host is opening, closing or closed, or a store waits for peers or was refused.
   * `REPLICA_FAILED`: a replica
   * has stopped for good. `DISK_FULL`: writes are refused. `SPACE_LOW`: the disk is nearly full.
   * `NO_LEADER`: a group has no known leader. `DRAINING`: the host is being drained.
   */
  readonly code:
    | 'NOT_OPEN'
    | 'REPLICA_FAILED'
    | 'DISK_FULL'
    | 'SPACE_LOW'
    | 'NO_LEADER'
    | 'DRAINING'
  /** The group that it is about, where it is about one. */
  readonly group?: GroupId | undefined
  /** In words. */
  readonly message: string
}

/** Why a connected host makes too little progress. */
export interface HostProgress {
  /**
   * `slow`: its disk is much slower than those of its peers, its applies lag or its snapshots fail. It votes, but avoids leading.
   * `stalled`: writes or applies do not complete, so it does not count for fault tolerance.
   */
  readonly verdict: 'slow' | 'stalled'
  /** A group that is affected, unless the whole host is. */
  readonly group?: GroupId | undefined
  /** What was measured, in words. */
  readonly reason: string
}

/** How a host is. */
export interface HostHealth {
  /**
   * `ok`: everything works. `degraded`: something does not, and may again without a restart.
   * `failed`: a replica has stopped for good, or the host is not open.
   */
  readonly status: 'ok' | 'degraded' | 'failed'
  /** Why it is not `ok`, besides `progress`; at most 100. */
  readonly reasons: readonly HealthReason[]
  /** Set while the host is slow or stalled. Its status is then `degraded` or `failed`. */
  readonly progress?: HostProgress | undefined
}

/** One process's share of a cluster. */
export interface Host extends Closeable, EventSource<HostEvents> {
  /** The id of the host, unique in its cluster. */
  readonly id: NodeId
  /** The id of the cluster; hosts of others are refused. */
  readonly cluster: ClusterId
  /** The limits on queues, messages and logs, with defaults filled in. */
  readonly limits: Limits
  /** The clock that was passed in. */
  readonly clock: Clock
  /** A source of randomness for what is built on it. */
  readonly random: Random
  /** The logger that was passed in. */
  readonly logger: Logger
  /** The metrics that were passed in. */
  readonly metrics: Metrics
  /**
   * Starts a replica of a group on this host and recovers it from storage; it takes part as soon as
   * the promise resolves. It may then still be applying its log, so a `local` read can see an earlier state.
   * It may also have stopped already: its `status` is then not `open`, and only the host's `replicaFailed` has reported it.
   * On a host that rejoins, without `isNew`, it resolves only once the replica has stored that it lacks its past; if the
   * disk refuses that, it rejects with `NO_SPACE` or `STORAGE_FAILED`.
   *
   * @throws QuorateError `CONFLICT` where the host already has one of that group,
   * `INVALID_OPTIONS`, also for `members` on a host that rejoins, `STORAGE_ALGORITHM_MISMATCH`,
   * `STORAGE_CORRUPT`, `INVALID_MEMBERSHIP`, `CLOSED`
   */
  createReplica(options: ReplicaOptions): Promise<Replica>
  /** The replica of a group, where it has one. */
  replica(group: GroupId): Replica | undefined
  /** All its replicas, in order of group. */
  replicas(): readonly Replica[]
  /**
   * Closes a group's replica and deletes its data permanently.
   *
   * @throws QuorateError `STORAGE_FAILED`, `CLOSED`
   */
  dropReplica(group: GroupId): Promise<void>
  /** Whether its storage holds anything of a group, served or not. */
  stores(group: GroupId): boolean
  /**
   * All groups of which its storage holds anything, served or not, in order of name. A host of a program's own may
   * lack it: it is younger than the others.
   */
  stored?(): readonly GroupId[]
  /** Whether a repair of its storage may have dropped groups: one that it does not store may then have been here. */
  readonly mayLackGroups?: boolean | undefined
  /** The random id of its storage, if that has one. It survives restarts. */
  readonly diskId?: string | undefined
  /** The bytes that its disk can take before it is low on space; `Infinity` if the storage does not report its space. */
  spareDiskBytes?(): number
  /** Throws `NO_SPACE` if any of these hosts is connected and low on disk space. */
  checkDiskSpace?(hosts: readonly NodeId[]): void
  /** Lets a service keep a host record and choose which peers reach its groups. `createKv` calls it. */
  guard?(guard: GroupGuard): GuardHandle
  /** A further record of a service in this host's storage. It is not replicated. `createKv` calls it. */
  record?(name: string): Pick<GuardHandle, 'read' | 'write'>
  /** Its health, for a readiness probe; checks every replica. */
  health(): HostHealth
  /**
   * Prepares to close: refuses new proposals where it leads (`PROPOSAL_DROPPED`), completes pending
   * ones, and transfers leadership to members that can lead. Resolves after at most
   * `drainTimeoutMs`, or once the `signal` of any call is aborted; never rejects. The host continues as a
   * follower, also in groups that it opens later, and cannot return to service; `close` includes this.
   */
  drain(options?: AbortOptions): Promise<void>
  /** Whether there is a connection to a peer; `true` for the host itself. */
  reachable(peer: NodeId): boolean
  /** The other hosts to which there is a connection. A host of `createHost` always has this method. */
  reachablePeers?(): readonly NodeId[]
  /** Adds a peer, changes its address, or removes it; see {@link Transport.setPeer}. */
  setPeer(peer: NodeId, address: string | undefined): void
  /**
   * Answers calls to a service on this host until the returned function is called. One handler a
   * service; the name has the alphabet of ids.
   */
  serve(service: string, handler: CallHandler): Unsubscribe
  /**
   * Calls a service on another host, or on this one.
   *
   * @throws QuorateError the error of the handler; `UNAVAILABLE` if the call was certainly not
   * sent; `OUTCOME_UNKNOWN` after a timeout, an abort or a lost connection, and where the handler
   * threw an error without a code: it may have run
   */
  call(to: NodeId, service: string, request: Uint8Array, options?: CallOptions): Promise<Uint8Array>
}
