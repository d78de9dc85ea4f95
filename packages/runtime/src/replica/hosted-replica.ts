// The interface between a host and its replicas: shared resources of the host, and methods of a
// replica beyond the public contract.
import type {
  LogIndex,
  ConsensusCore,
  AbortOptions,
  CallOptions,
  Clock,
  ConsensusFactory,
  GroupId,
  HostStorage,
  Limits,
  Logger,
  LogStorage,
  Membership,
  NodeId,
  QuorateError,
  Random,
  Replica,
  SnapshotMeta,
  Tracer,
  Unsubscribe,
} from '@quorate/core'
import type { Liveness, WatchingReplica } from '../health/liveness.ts'
import type { MonitoredReplica, ProgressMonitor } from '../health/progress-monitor.ts'
import type { ReportSlowRequest } from '../health/slow-requests.ts'
import type { CommitObserver } from '../api/guard.ts'
import type { Calls } from '../rpc/calls.ts'
import type { InWindow } from '../snapshot/chunk-windows.ts'
import type { ClosingSnapshots } from '../snapshot/closing-snapshots.ts'
import type { Readiness } from './successor.ts'
import type { MemberChanges } from '../members/member-changes.ts'
import type { Meters } from '../metrics/metrics.ts'
import type { ServedChunks } from '../snapshot/served-chunks.ts'
import type { ChunkRequest } from '../snapshot/snapshot-exchange.ts'
import type { Compactor } from '../space/compactor.ts'
import type { GroupSpace } from '../space/group-space.ts'
import type { PeerSpace } from '../space/peer-space.ts'
import type { ReadBudget } from '../time/read-budget.ts'
import type { Suspensions } from '../time/suspensions.ts'
import type { Ticker } from '../time/ticker.ts'
import type { PendingGroup } from '../api/host.ts'
import type { PendingCore } from '../bootstrap/pending-core.ts'
import type { PeerFaults } from '../health/peer-faults.ts'
import type { ConsensusChanges } from '../members/consensus-changes.ts'

/** What a host lends to its replicas; one object for all of them. */
export interface ReplicaContext {
  readonly id: NodeId
  /** The option `bootstrap`. */
  readonly mayBootstrap: boolean
  /** Whether the transport reports peers whose process has ended. */
  readonly reportsGonePeers: boolean
  readonly faults: PeerFaults
  readonly clock: Clock
  /** When the machine was suspended. */
  readonly suspensions: Suspensions
  /**
   * Randomness for a replica that is being opened, different at each opening: also for a former
   * group of this host, and after a restart with the same seed. Otherwise a proposal could be
   * confused with one of an earlier incarnation.
   */
  incarnation(group: GroupId): Random
  readonly limits: Limits
  /** The same in the terms of a core. */
  readonly coreLimits: Limits
  /** Where log lines go. */
  readonly logger: Logger
  /** Where the protocol's events go. */
  readonly tracer: Tracer
  /** Where measurements go. */
  readonly meters: Meters
  /** Calls replicas at their next tick. */
  readonly ticker: Ticker
  /** Makes a loop of reads return to the event loop. */
  readonly readBudget: ReadBudget
  /** Limits the requests for chunks of all groups. */
  readonly inWindow: InWindow
  /** The requests for chunks that other hosts make. */
  readonly served: ServedChunks
  /** Calls to other hosts. */
  readonly calls: Pick<Calls, 'call'>
  /** The host's storage, for its free space. */
  readonly storage: Pick<HostStorage, 'spaceLow'>
  /** Frees disk space across all groups. */
  readonly compactor: Compactor
  /** Whether this host makes progress. */
  readonly monitor: Pick<ProgressMonitor, 'disk' | 'ofDisk'>
  /** Watches the peers of hibernating groups. */
  readonly liveness: Liveness
  readonly reportSlowRequest: ReportSlowRequest
  /** Which hosts are low on disk space. */
  readonly peerSpace: PeerSpace
  /**
   * How long a replica may take to transfer leadership and complete pending calls, in milliseconds.
   */
  readonly drainTimeoutMs: number
  /** How long disk and state machine may take to finish after that, in milliseconds. */
  readonly closeTimeoutMs: number
  readonly closingSnapshots: ClosingSnapshots
  readonly memberChanges: MemberChanges
  readonly consensusChanges: ConsensusChanges
  /** Those of a group's voters that this host has no address of. Stores manage the addresses for their own groups. */
  missingAddresses(group: GroupId, voters: readonly NodeId[]): readonly NodeId[]
  /** The members of a replica have changed. */
  onMembers(replica: HostedReplica, previous: Membership): void
  /** Whether there is a connection to a host. */
  reachable(peer: NodeId): boolean
  /** The connected hosts. */
  peers(): Iterable<NodeId>
  /** Sends a message of a group's core. */
  send(from: HostedReplica, to: NodeId, message: unknown): void
  /** As `Turns.beforeEnd`. */
  beforeEnd(job: () => void): void
  /** As `Outbox.sendNoticesSoon`. */
  sendNoticesSoon(): void
  /** A replica has stopped for good. */
  onFailed(group: GroupId, error: QuorateError): void
  /** A replica has been closed. */
  onClosed(replica: HostedReplica): void
}

/** What a replica starts from. */
export interface ReplicaStart {
  readonly log: LogStorage
  readonly core: ConsensusCore
  /** Its randomness, different at each start. */
  readonly random: Random
  /** What the state machine contains. */
  readonly appliedIndex: LogIndex
  /** The entries after the newest snapshot that the state machine contains, and an estimate of their payload bytes. */
  readonly contained: { readonly entries: number; readonly bytes: number } | undefined
  /** Its newest snapshot. */
  readonly newest: SnapshotMeta | undefined
  readonly observer?: CommitObserver | undefined
  /** Whether its core has never stored its state. */
  readonly isFresh: boolean
  /** Whether a service, such as a store, decides how it starts and who its members are. */
  readonly isGuarded: boolean
}

/** A replica as its host sees it. */
export interface HostedReplica extends Replica, MonitoredReplica, WatchingReplica {
  /** Refuses a change to these members, if the host has set it. It returns a promise if it must ask another host. */
  checkGrowth?:
    | ((members: readonly NodeId[], options: CallOptions) => Promise<void> | undefined)
    | undefined
  readonly consensusFactory: ConsensusFactory
  /** Called when the replica has failed or is being closed, possibly more than once. */
  onStop: (() => void) | undefined
  readonly memberChanges: MemberChanges
  /** The voters that its host has no address of. */
  readonly missingAddresses: readonly NodeId[]
  /** The algorithm's tag in frames. */
  readonly tag: number
  /** Its log, from which other hosts may fetch snapshots. */
  readonly log: LogStorage
  /** Its disk use. */
  readonly space: GroupSpace
  /** Why it has stopped for good, where it has. */
  readonly failure: QuorateError | undefined
  /** Whether its disk is full and refuses writes. */
  readonly full: boolean
  /** Its core, if it began empty and had to ask its peers. */
  readonly pendingCore: PendingCore | undefined
  /** Why it does not count in its group; `undefined` if it does. */
  readonly admission: PendingGroup | undefined
  /** Why its calls may fail: unreachable or refusing peers, a pending admission, or a replay. */
  readonly obstacle: string | undefined
  changeConsensus(algorithm: string, options?: CallOptions): Promise<void>
  /** As `ConsensusCore.changeAlgorithm`. */
  requestAlgorithm(name: string | undefined): void
  /** Carries out the decision of its pending core. */
  begin(): void
  /** Describes a second group of the same name, which a peer has reported. */
  conflict: string | undefined
  /** Whether a peer's messages must belong to another group of the same name. */
  isSeparateFrom(peer: NodeId): boolean
  /** For a replica that began empty: resolves once what it has written is durable, and rejects if the disk refuses. */
  firstWrites(): Promise<void>
  /** The same for any replica. */
  pendingWrites(): Promise<void>
  /** A peer requests a chunk of a snapshot; throws `SNAPSHOT_UNAVAILABLE` for one that is not to be sent. */
  snapshotRequested(from: NodeId, id: string, offset: number): void
  /** A peer reads the state at a checkpoint; `undefined` unless the state machine is durable. */
  readStream(from: NodeId, request: ChunkRequest): Promise<Uint8Array> | undefined
  /** Its log could not read a snapshot that a peer has requested. */
  snapshotUnreadable(id: string): void
  /** Its log begins to read a chunk of a snapshot for a peer. The result is to be called when the read has ended. */
  readBegun(): () => void
  /** Whether to drop a message, as if it were lost, because its entries could fill the disk. */
  lacksSpaceFor(message: unknown, messageBytes: number): boolean
  /** Handles a message from a member's host. */
  receive(from: NodeId, message: unknown): void
  /** A connection to a host was made or lost. */
  peer(peer: NodeId, state: 'reachable' | 'unreachable'): void
  /** A host refuses connections, so its process has probably ended. */
  peerGone(peer: NodeId): void
  /** Keeps the group from hibernating, until the result is called. */
  keepAwake(): Unsubscribe
  /** Whether it could lead the group from now on, for one that is about to leave. */
  canLead(): Readiness
  /**
   * Refuses proposals from now on, ends what is pending and hands leadership over, in bounded time.
   * Never rejects.
   */
  drain(options?: AbortOptions): Promise<void>
  /** Whether its log is long, and its disk can take a snapshot. */
  readonly needsClosingSnapshot: boolean
  /** Takes a snapshot that shortens the next start, in bounded time; `undefined` if it needs none. Never rejects. */
  snapshotBeforeClose(options: AbortOptions): Promise<void> | undefined
  /** Ends everything without draining; resolves once disk and state machine are at rest. */
  release(): Promise<void>
}
