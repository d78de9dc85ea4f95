// The state of one replica, grouped by role: acceptor, learner, proposer and leader, followed by
// the extensions. The fields are flat because the code shared with Raft (core/src/algorithm)
// accesses them by name, and so that a step follows no extra pointers.
import type {
  ConsensusInit,
  Limits,
  LogFields,
  LogIndex,
  Membership,
  NodeId,
  Random,
  SnapshotMeta,
  Tracer,
} from '@quorate/core'
import type { Outbox } from '@quorate/core/algorithm'
import { outbox } from '@quorate/core/algorithm'
import type {
  CatchingUp,
  ConfigHistory,
  Failover,
  Inflight,
  LeaseDemand,
  PendingReads,
  ReplicaLog,
  Transfer,
  Transferring,
} from '@quorate/core/internal'
import { inflight, noFailover, pendingReads } from '@quorate/core/internal'
import type { ResolvedOptions } from '../options.ts'
import type { Ballot } from '../wire/ballot.ts'
import type { Floor } from '../wire/floor.ts'
import type { Answer, PaxosMessage } from '../wire/messages.ts'
import type { HardState, Relearn } from './hard-state.ts'
import type {
  AcceptorReport,
  Adoption,
  ConfigCheck,
  Inspection,
  PendingChange,
  PendingFetch,
  PendingRefill,
  PendingSync,
  PullRead,
  Pulling,
} from './pending.ts'
import type { Progress } from './progress.ts'

/** What a replica does in the ballot that it has promised. */
export type PaxosRole = 'follower' | 'preparing' | 'leader'

/** Failures to fetch one snapshot. */
export interface FailedFetch {
  readonly id: string
  readonly index: LogIndex
  readonly times: number
}

/** The identity, limits and services that the driver provides. */
export type ReplicaContext = Pick<
  ConsensusInit,
  'id' | 'limits' | 'random' | 'tracer' | 'now' | 'appliedIndex'
>

/** One replica's state. */
export class PaxosState {
  // --- Context ---

  readonly id: NodeId
  readonly options: ResolvedOptions
  readonly limits: Limits
  readonly random: Random
  readonly tracer: Tracer
  /** The effects of the current step. */
  readonly out: Outbox<PaxosMessage> = outbox()
  /** The time of the current step. */
  now: number
  /** The time of the next tick. */
  wakeAt = 0
  role: PaxosRole = 'follower'
  /** The leader of the promised ballot, once it is known to lead. */
  leader: NodeId | undefined

  // --- Acceptor: the log and both ballots are durable ---

  /** The highest promised ballot. Nothing is accepted in a lower ballot. */
  promised: Ballot
  /** The batch that makes `promised` durable. */
  promiseSeq = 0
  /**
   * The ballot in which the whole log was last accepted; 0 if none in this configuration. An
   * entry's `epoch` is different: it is the ballot that created the entry, and never changes.
   */
  accepted: Ballot
  /** The batch that makes `accepted` durable. */
  acceptedSeq = 0
  readonly log: ReplicaLog
  /** A new leader's entries, buffered until they can be accepted together. */
  sync: PendingSync | undefined

  // --- Learner ---

  /** Every entry up to here is decided. */
  decided: LogIndex
  /** Every entry up to here has been delivered to the state machine. */
  applying: LogIndex
  /** Every entry up to here has been applied. */
  applied: LogIndex
  /** Entries that were delivered and are not applied yet. */
  readonly applyInflight: Inflight = inflight()
  /** The current read of old entries to apply; 0: none. */
  applyReading = 0
  /** When that read began. */
  applyReadingSince = 0

  // --- Proposer: phase 1 ---

  /** The highest ballot seen anywhere. */
  seen: Ballot = 0
  /** The promises for the ballot being prepared, including the proposer's own once durable. */
  readonly promises: Map<NodeId, AcceptorReport> = new Map()
  /** When the proposer retransmits its requests. */
  resendAt: number = Number.POSITIVE_INFINITY
  /** When the proposer abandons the ballot. */
  prepareDeadline: number = Number.POSITIVE_INFINITY
  adoption: Adoption | undefined

  // --- Leader: phase 2 ---

  /** The leader's records of its peers, in order of id. */
  peers: Progress[] = []
  /** The records in `peers`, by id. */
  readonly progress: Map<NodeId, Progress> = new Map()
  /** The ballot under which the log that the leader adopted was accepted. */
  adopted: Ballot = 0
  /** The last slot of the adopted log. */
  syncIndex: LogIndex = 0
  /** Adopted or proposed entries that are not decided yet, by batch. */
  readonly undecided: Inflight = inflight()
  /** When this replica became the leader. */
  leaderSince = 0
  /** When heartbeats are due. */
  heartbeatAt: number = Number.POSITIVE_INFINITY
  /** The last round of heartbeats. */
  round = 0
  /** The last round that a quorum confirmed. */
  confirmedRound = 0
  /** The rounds not confirmed yet and when each was sent, oldest first. */
  readonly rounds: { readonly round: number; readonly at: number }[] = []

  // --- Follower: election timer and pre-vote ---

  /** When the election timer expires, or the current pre-vote round ends. */
  actAt = 0
  /** Until when the leader, or the proposer of a recent promise, is presumed alive. */
  leaderAliveUntil: number = Number.NEGATIVE_INFINITY
  /** A random fraction that keeps the timers of different replicas apart. */
  jitter = 0
  /** Whether a pre-vote is in progress. */
  asking = false
  /** The latest pre-vote round. */
  askRound = 0
  /** The first pre-vote round since the leader was lost. */
  firstAskRound = 0
  readonly answers: Map<NodeId, Answer> = new Map()
  /**
   * Counts election timeouts at priority 0, and promises while avoiding leadership, since the
   * replica last followed a leader. Its own leadership does not reset the count: each failed
   * transfer would then stop the group for five election timeouts.
   */
  timeouts = 0
  /** How many pre-vote rounds were left to a voter of higher priority. */
  deferredRounds = 0
  /** Until when other voters campaign first, after a late promise or a stalled disk. */
  yieldsUntil: number = Number.NEGATIVE_INFINITY
  /** Whether the election timer was postponed because the process was paused. */
  stalled = false
  /** The last time at which a leader noticed that it was paused. */
  stalledAt: number = Number.NEGATIVE_INFINITY

  // --- Storage ---

  /** The last batch issued. */
  seq = 0
  /** The last batch known to be durable. */
  durableSeq = 0
  /** The last request for old entries. */
  readId = 0
  /** The decided index in the hard state last issued. */
  savedDecided: LogIndex
  /** When the hard state was issued last. */
  savedAt: number

  // --- Reconfiguration ---

  /** The members before the first entry. */
  initial: Membership | undefined
  /** The memberships in the log. */
  readonly configs: ConfigHistory
  /** The membership in force: that of the last decided stop-sign. */
  membership: Membership
  change: PendingChange | undefined
  /** Where the leader's log ended when the current round of catching up for a stop-sign began. */
  catchUpTo: LogIndex = 0
  /** When that round ends. */
  catchUpUntil: number = Number.NEGATIVE_INFINITY
  /** Whether this replica was removed, and knows no leader of the next configuration yet. */
  awaitsSuccessor = false

  // --- Catching up and snapshots ---

  pulling: Pulling | undefined
  /** The storage reads that serve other replicas' pulls, by read id. */
  readonly pullReads: Map<number, PullRead> = new Map()
  /** The latest snapshot in storage. */
  snapshot: SnapshotMeta | undefined
  fetch: PendingFetch | undefined
  /** The last snapshot that could not be fetched. */
  failedFetch: FailedFetch = { id: '', index: 0, times: 0 }
  /** That snapshot's donor: the only member that a replica without a membership knows. */
  failedDonor: NodeId | undefined

  // --- Reads ---

  readonly reads: PendingReads = pendingReads()
  /** When the first of the reads that were forwarded is sent again. */
  retryReadsAt: number = Number.POSITIVE_INFINITY

  // The remaining fields belong to extensions: not in plain Paxos.

  // --- Extension: leases ---

  /** Until when the leader may serve reads without a round of heartbeats. */
  leaseUntil: number = Number.NEGATIVE_INFINITY
  /** Rounds up to this one do not renew the lease. */
  leaseAfterRound = 0
  /** The leader whose lease this replica supports. */
  grantedTo: NodeId | undefined
  /** Until when only {@link grantedTo} gets promises. */
  grantedUntil: number = Number.NEGATIVE_INFINITY
  /** Until when a lease granted before the restart may still be in use. */
  startupGrantUntil: number

  // --- Extension: fast failover ---

  /** Whether the driver reports gone peers. Otherwise a leader always holds a lease. */
  reportsGonePeers = false
  /** A leader's demand for a lease; `undefined` if it always holds one. */
  demand: LeaseDemand | undefined = undefined
  /** What this replica knows about the loss of its leader. */
  readonly failover: Failover = noFailover()

  // --- Extension: quorum reads ---

  /** Reads that ask a quorum of voters, by token. */
  readonly inspections: Map<number, Inspection> = new Map()
  /** The lowest decided index at which a quorum read can complete without another response. */
  inspectedFrom: LogIndex = Number.POSITIVE_INFINITY
  /** When the next quorum read is retried. */
  retryInspectionsAt: number = Number.POSITIVE_INFINITY

  // --- Extension: bounded staleness ---

  /** The number of the last heartbeat response. Begins at a random value after each start. */
  stamp = 0
  /** When those responses were sent, oldest first, for bounded staleness. */
  readonly stamps: { readonly stamp: number; readonly at: number }[] = []
  /** Once `index` is applied, a local read shows all that was decided at `at`. */
  fresh: { readonly index: LogIndex; readonly at: number } = {
    index: 0,
    at: Number.NEGATIVE_INFINITY,
  }

  // --- Extension: leadership transfer ---

  transfer: Transfer | undefined
  /** Whether the previous leader requested this election. */
  transferring = false
  /** The election time, if leadership was transferred while a peer had no leader. */
  tookOverAt: number | undefined = undefined
  /** The time of each voter's last request for a leader, if it is recent. */
  readonly leaderlessAt: Map<NodeId, number> = new Map()
  /** Whether this replica should lead only if no other voter can. */
  avoidsLeading = false
  /** The current round of catching up, for automatic transfers. */
  catchUp: CatchingUp['catchUp']
  /** The pause after a transfer by priority. */
  priorityPause: Transferring<Progress>['priorityPause']
  /** The earliest time of the next automatic leadership transfer. */
  handOverAfter = 0

  // --- Extension: hibernation ---

  /** The time of the last activity. */
  busyAt: number
  /** Whether the replica has stopped sending or expecting heartbeats. */
  hibernating = false
  /** Whether the driver reports lost peers. Otherwise the replica never hibernates. */
  reportsLostPeers = false

  // --- Extension: stalled disks ---

  /**
   * For how many heartbeat intervals committed entries have waited for a leader's disk without a
   * completed write.
   */
  stalledBeats = 0
  /** For how many heartbeat intervals entries have waited without a completed read. */
  unreadBeats = 0
  /** `applying` at the leader's last heartbeat. */
  watchedIndex = 0
  /** Until when a leader that resigned for its disk promises no new ballot. */
  abstainsUntil: number = Number.NEGATIVE_INFINITY

  // --- Extension: state transfer ---

  refill: PendingRefill | undefined

  // --- Extension: lost state ---

  /** The last configuration in which the replica may have lost votes, and so must not count. */
  lostStateUpTo: number
  /** The pending request that determines `lostStateUpTo`. */
  configCheck: ConfigCheck | undefined
  /** The batch that makes `lostStateUpTo` durable. */
  configCheckSeq = 0
  /** The former end of a log that has lost accepted entries. */
  floor: Floor | undefined
  /** Set while lost decided entries must be fetched again. */
  relearn: Relearn | undefined
  /** Storage still holds entries past the log's end that the next append must remove. */
  leftoverFrom: LogIndex | undefined
  /** The hosts that a damaged or empty replica asks to wake its group, the next one first. */
  hostsToWake: readonly NodeId[] = []
  /** Whether this leader counts voters that have lost their state; see `isSoleSurvivor`. */
  countsEmptyVoters = false
  /** The earliest time of the next stop-sign for a voter that has lost its state. */
  readmitAfter = 0

  /** The state that a replica starts with. */
  constructor(
    init: ReplicaContext,
    options: ResolvedOptions,
    hard: HardState,
    log: ReplicaLog,
    configs: ConfigHistory,
    decided: LogIndex,
  ) {
    this.id = init.id
    this.options = options
    this.limits = init.limits
    this.random = init.random
    this.tracer = init.tracer
    this.log = log
    this.configs = configs
    this.now = init.now
    this.promised = hard.promised
    this.accepted = hard.accepted
    this.lostStateUpTo = hard.lostStateUpTo
    this.floor = hard.floor
    this.relearn = hard.relearn
    this.initial = hard.initial
    this.membership = configs.at(decided).membership
    this.savedDecided = hard.decided
    this.savedAt = init.now
    this.decided = decided
    this.applying = init.appliedIndex
    this.applied = init.appliedIndex
    this.startupGrantUntil = init.now
    this.busyAt = init.now
  }

  /** The version of the membership in force, which every message carries. */
  get config(): number {
    return this.membership.version
  }

  /**
   * Whether the replica may have forgotten votes in this configuration, or is relearning decided
   * entries.
   */
  get hasLostState(): boolean {
    return this.config <= this.lostStateUpTo || this.relearn !== undefined
  }

  get isVoter(): boolean {
    return this.membership.voters.includes(this.id)
  }

  /** Whether a state transfer is waiting for its snapshot. */
  get refilling(): boolean {
    return this.refill?.installed === 0
  }

  /** Whether a stop-sign is in the log that is not decided: nothing may follow it. */
  get sealed(): boolean {
    return this.configs.lastIndex > this.decided
  }

  /**
   * The last entry that a voter is known to have accepted in this ballot, durably; for quorum
   * arithmetic.
   */
  readonly matchOf: (id: NodeId) => LogIndex = matchesOf(this)

  /** The latest round of heartbeats that a voter acknowledged; for quorum arithmetic. */
  readonly roundOf: (id: NodeId) => number = roundsOf(this)

  /**
   * Whether the last stop-sign removed the voter `id`, and the new configuration has no known
   * leader yet.
   */
  isRemovedVoter(id: NodeId): boolean {
    if (this.membership.voters.includes(id) || this.leader !== undefined) return false
    return this.configs.at(this.configs.at(this.decided).index - 1).membership.voters.includes(id)
  }

  /** Reports an event of the protocol. Guard costly fields by `tracer.enabled`. */
  event(name: string, fields: LogFields): void {
    if (!this.tracer.enabled) return
    this.tracer.event(name, { id: this.id, config: this.config, ballot: this.promised, ...fields })
  }

  /** Marks a subtle branch as run. */
  mark(name: string): void {
    this.tracer.mark(name)
  }

  /** Marks a subtle branch of the code that all algorithms share. */
  markShared(name: string): void {
    this.tracer.mark(`paxos/${name}`)
  }
}

/** {@link PaxosState.matchOf} of a state. */
function matchesOf(r: PaxosState): (id: NodeId) => LogIndex {
  return (id) => {
    if (id === r.id) return r.durableSeq >= r.acceptedSeq ? r.log.stableIndex : 0
    const progress = r.progress.get(id)
    return progress === undefined || isIgnored(r, progress) ? 0 : progress.match
  }
}

/** {@link PaxosState.roundOf} of a state. */
function roundsOf(r: PaxosState): (id: NodeId) => number {
  return (id) => {
    if (id === r.id) return r.round
    const progress = r.progress.get(id)
    return progress === undefined || isIgnored(r, progress) ? 0 : progress.round
  }
}

/** Whether a peer is excluded from quorums because it has lost its state. Never in plain Paxos. */
export function isIgnored(r: PaxosState, { hasLostState }: Progress): boolean {
  return hasLostState && !r.countsEmptyVoters
}
