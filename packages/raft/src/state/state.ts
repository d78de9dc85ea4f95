// All state of one replica, grouped by role as in figure 2 of the paper, and then by extension.
import type {
  CallId,
  ConsensusInit,
  Epoch,
  Limits,
  LogFields,
  LogIndex,
  Membership,
  NodeId,
  Random,
  SnapshotMeta,
  Tracer,
} from '@quorate/core'
import { isVoter } from '@quorate/core'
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
import { countsEmptyVoters } from '../extensions/two-voter-quorum.ts'
import type { ResolvedOptions } from '../options.ts'
import type { RaftMessage } from '../wire/messages.ts'
import type { HardState } from './hard-state.ts'
import type { Progress } from './progress.ts'

/** What a replica does in its term. */
export type RaftRole = 'follower' | 'pre-candidate' | 'candidate' | 'leader'

/** A change of membership that a caller waits for. */
export interface PendingChange {
  readonly id: CallId
  readonly target: Membership
  /**
   * `learn`: new voters catch up as learners. `change`: the change itself is in the log. `confirm`:
   * the members already match the target, as far as this leader knows.
   */
  stage: 'learn' | 'change' | 'confirm'
  /**
   * When the stage is overdue. An overdue `confirm` is abandoned, and so is `learn` unless the lag
   * has shrunk. `change` cannot be abandoned, but no longer delays a transfer from an unhealthy
   * leader.
   */
  deadline: number
  /** How many entries a new voter lacked at most when the deadline was set. */
  lag: number
  /**
   * In `confirm`: the round of heartbeats that proves that no other leader has changed them since.
   */
  round: number
}

/** A snapshot being fetched. */
export interface PendingFetch {
  readonly snapshot: SnapshotMeta
  /** The ID of the offer, for the acknowledgement. */
  readonly offerId: number
  /** The term of that offer. */
  readonly term: Epoch
  /** The last term in which an offer of another snapshot was declined. */
  readonly declinedIn?: Epoch
}

/** A current state transfer. */
export interface PendingRefill {
  /** The call; `undefined` if the replica itself noticed that it lacks commands. */
  readonly id: CallId | undefined
  /** The time of the request. */
  readonly since: number
  /** The time of the next request to the leader, unless a snapshot is being fetched. */
  askAt: number
  /** The snapshot that the state machine is being restored from; 0 before there is one. */
  installed: LogIndex
  /** The confirmed reads that wait for its end, oldest first. */
  readonly reads: { readonly id: CallId; readonly index: LogIndex }[]
}

/** The part of the driver's arguments that the constructor needs. */
export type ReplicaContext = Pick<
  ConsensusInit,
  'id' | 'limits' | 'random' | 'tracer' | 'now' | 'appliedIndex'
>

/**
 * One replica's state. The groups are sections of one flat object: the code shared with Paxos
 * (`core/src/algorithm`) accesses these fields by name, and each access is a single load.
 */
export class RaftState {
  // --- Environment ---

  readonly id: NodeId
  readonly options: ResolvedOptions
  /** Bounds on message sizes, memory and pending calls. */
  readonly limits: Limits
  readonly random: Random
  readonly tracer: Tracer
  /** The effects of the current step. */
  readonly out: Outbox<RaftMessage> = outbox()
  /** The time of the current step. */
  now: number
  /** The time of the next tick. */
  wakeAt = 0

  // --- Persistent state, on all replicas ---

  /** The latest term seen; the paper's `currentTerm`. */
  term: Epoch
  /** The candidate that has this replica's vote in the current term; the paper's `votedFor`. */
  vote: NodeId | undefined
  readonly log: ReplicaLog
  /** The memberships in the log. */
  readonly configs: ConfigHistory
  /** The members before the first entry. */
  readonly initial: Membership | undefined
  /** The latest snapshot in storage. */
  snapshot: SnapshotMeta | undefined

  // --- Volatile state, on all replicas ---

  role: RaftRole = 'follower'
  /** The leader of the current term, if known. */
  leader: NodeId | undefined
  /** Every entry up to here is committed. */
  commitIndex: LogIndex
  /** Every entry up to here has been delivered to the state machine. */
  applying: LogIndex
  /** Every entry up to here has been applied; the paper's `lastApplied`. */
  applied: LogIndex
  /** Entries that were delivered and are not applied yet. */
  readonly applyInflight: Inflight = inflight()
  /** Read barriers that wait for a heartbeat round, or for the leader's response. */
  readonly reads: PendingReads = pendingReads()

  // --- Storage requests; write batches are numbered from 1 at each start ---

  /** The last batch issued. */
  seq = 0
  /** The last batch known to be durable. */
  durableSeq = 0
  /** The batch that makes the current term durable. */
  termSeq = 0
  /** The commit index in the last hard state issued. */
  savedCommit: LogIndex
  /** When the last hard state was issued. */
  savedAt: number
  /** Whether storage held nothing when this replica started. */
  neverStored = false
  /** The ID of the last storage read. */
  readId = 0
  /** The pending storage read of entries to apply, or 0. */
  applyReading = 0

  // --- Follower ---

  /** When the election timer expires; infinity while the timer is off. Candidates use it too. */
  electionDeadline = 0
  /** The current randomized duration of the election timer. */
  electionTimeout = 0
  /** The time of the last message from a leader. */
  heardAt: number = Number.NEGATIVE_INFINITY
  /** The leader that sent that message. */
  heardFrom: NodeId | undefined
  /** Until this time, a leader's lease may rely on a response sent before the restart. */
  noVotesUntil: number
  /** Whether an election was postponed because the process was paused. */
  stalled = false
  /** When to check forwarded reads for overdue responses. */
  retryReadsAt: number = Number.POSITIVE_INFINITY
  fetch: PendingFetch | undefined
  /** The snapshot whose fetch failed last, and how often it did. */
  failedFetch: { readonly id: string; readonly index: LogIndex; times: number } = {
    id: '',
    index: 0,
    times: 0,
  }

  // --- Candidate ---

  /**
   * The responses in the current campaign. The candidate's own vote is added once it is durable.
   */
  readonly votes: Map<NodeId, boolean> = new Map()
  /** The batch that makes the candidate's own vote durable. */
  voteSeq = 0
  /** Whether the leader requested the campaign. */
  transferring = false

  // --- Leader: replication ---

  /** The leader's records of its peers, in order of id. */
  peers: Progress[] = []
  /** The records of `peers`, by ID. */
  readonly progress: Map<NodeId, Progress> = new Map()
  /** The ID of the last append request or snapshot offer. */
  appendId = 0
  /** The index of the no-op that began this leader's term. */
  termStart: LogIndex = 0
  /** When this replica was elected. */
  leaderSince = 0
  /** The sizes of this leader's uncommitted proposals, for flow control. */
  readonly uncommitted: Inflight = inflight()

  // --- Leader: heartbeats and lease ---

  /** When heartbeats are due. */
  heartbeatAt: number = Number.POSITIVE_INFINITY
  /** The last round of heartbeats. */
  round = 0
  /** The last round that a quorum confirmed. */
  confirmedRound = 0
  /** The rounds not confirmed yet and when each was sent, oldest first. */
  readonly rounds: { readonly round: number; readonly at: number }[] = []
  /** When the leader lease expires. */
  leaseUntil: number = Number.NEGATIVE_INFINITY
  /** Rounds up to this one do not renew the lease. */
  leaseAfterRound = 0
  /** The last time at which a leader noticed that it was paused. */
  stalledAt: number = Number.NEGATIVE_INFINITY

  // --- Leader: membership change and leadership transfer ---

  change: PendingChange | undefined
  /** The index that a peer must reach to count as caught up, and when that index is renewed. */
  catchUp: CatchingUp['catchUp']
  transfer: Transfer | undefined

  // The remaining fields belong to extensions. For plain Raft, read their flags as false, and their
  // indexes and counts as 0.

  // --- extensions/lost-state.ts ---

  /** Whether this replica started empty and has not been readmitted. Persistent. */
  hasLostState: boolean
  /** A random number for this start, never 0. A readmission is valid for one incarnation only. */
  readonly incarnation: number
  /** The last index at which this log is known to match the current leader's log. */
  verified: LogIndex = 0
  /** The batch that makes the readmission durable. */
  readmittedSeq = 0

  // --- extensions/damaged-log.ts ---

  /** The last entry that this replica may have acknowledged and then lost, or 0. Persistent. */
  lostIndex: LogIndex
  /** The term of the entry at `lostIndex`. Persistent. */
  lostTerm: Epoch
  /** Whether none of the lost entries is known to be committed. */
  lostUndecided = false
  /** The first damaged entry that is still in storage. The next append truncates from here. */
  unreadableFrom: LogIndex | undefined

  // --- extensions/two-voter.ts ---

  /** Whether this replica has led, and has neither followed nor voted for another since. */
  ledLast = false

  // --- extensions/witness.ts ---

  /** Whether commands are missing because this replica was a witness. Persistent. */
  lacksCommands: boolean
  /** The highest read index confirmed by a leader. */
  readIndex: LogIndex = 0

  // --- extensions/relay.ts ---

  /** Whether this campaign asks voters to relay its requests. */
  relaying = false
  /** The voter that relayed a vote in this campaign; after the election, the transfer target. */
  relayedBy: NodeId | undefined
  /** Among more than five voters, those that delivered a vote since a target was last chosen. */
  relays: readonly NodeId[] = []

  // --- extensions/priority.ts ---

  /** Whether the host has asked this replica to lead only if no other can. */
  avoidsLeading = false
  /** Whether this replica campaigns despite priority 0, because no other may be able to win. */
  isFallback = false
  /**
   * Timeouts without a campaign, votes granted and rejections received since the last contact with
   * a leader. Counted only on a replica that should not lead.
   */
  failedElections = 0

  // --- extensions/automatic-transfer.ts ---

  /** The earliest time of the next automatic leadership transfer. */
  handOverAfter = 0
  /** The pause after the last transfer by priority. */
  priorityPause: Transferring<Progress>['priorityPause']
  /** Election time, if leadership was transferred while a peer had no leader. */
  tookOverAt: number | undefined = undefined
  /**
   * Members that reach this replica but may not reach the leader, with the time of their last
   * pre-vote request or response to a zone probe.
   */
  readonly leaderlessAt: Map<NodeId, number> = new Map()

  // --- extensions/stalled-disk.ts ---

  /** Heartbeat intervals for which the group has waited for a write on this leader's disk. */
  stalledBeats = 0
  /** Heartbeat intervals for which the group has waited for a read from this leader's disk. */
  unreadBeats = 0
  /** `applying` at the leader's last heartbeat. */
  watchedIndex = 0

  // --- extensions/hibernation.ts ---

  /** Whether this replica has stopped sending or expecting heartbeats. */
  hibernating = false
  /** Whether the driver reports lost peers. Otherwise the replica never hibernates. */
  reportsLostPeers = false
  /** When the leader last had work. */
  busyAt: number
  /** Hosts to ask for a leader, while an empty or damaged log may not name the members. */
  contacts: readonly NodeId[] = []

  // --- extensions/fast-failover.ts ---

  /** Whether the driver reports gone peers. Otherwise a leader always holds a lease. */
  reportsGonePeers = false
  /** A leader's demand for a lease; `undefined` if it always holds one. */
  demand: LeaseDemand | undefined = undefined
  /** What this replica knows about the loss of its leader. */
  readonly failover: Failover = noFailover()

  // --- extensions/bounded-staleness.ts ---

  /** Counts heartbeat responses. The initial value is random, to tell restarts apart. */
  stamp: number
  /** When recent heartbeat responses were sent, oldest first. */
  readonly stamps: { readonly stamp: number; readonly at: number }[] = []
  /** Once `index` is applied, a local read shows all that was committed at `at`. */
  fresh: { readonly index: LogIndex; readonly at: number } = {
    index: 0,
    at: Number.NEGATIVE_INFINITY,
  }

  // --- extensions/state-transfer.ts ---

  refill: PendingRefill | undefined

  // --- extensions/removed-members.ts ---

  /** When the last entries sent to a removed replica should have arrived, even over a slow link. */
  notifyRemovedAfter: number = Number.NEGATIVE_INFINITY

  // --- extensions/zones.ts ---

  /** With `commitZones`: the leader's commit index, and since when entries have waited after it. */
  commitStall: { readonly index: LogIndex; readonly at: number } | undefined = undefined

  /** The state that a replica starts with. */
  constructor(
    init: ReplicaContext,
    options: ResolvedOptions,
    hard: HardState,
    log: ReplicaLog,
    configs: ConfigHistory,
    commitIndex: LogIndex,
  ) {
    this.id = init.id
    this.options = options
    this.limits = init.limits
    this.random = init.random
    this.tracer = init.tracer
    this.log = log
    this.configs = configs
    this.now = init.now
    this.term = hard.term
    this.vote = hard.vote
    this.initial = hard.initial
    this.hasLostState = hard.hasLostState
    // This label decides the number, and with it the hashes of recorded simulations.
    this.incarnation = Math.max(1, init.random.fork('memory').uint32())
    this.lostIndex = hard.lostIndex
    this.lostTerm = hard.lostTerm
    this.lacksCommands = hard.lacksCommands
    this.savedCommit = hard.commit
    this.savedAt = init.now
    this.commitIndex = commitIndex
    this.applying = init.appliedIndex
    this.applied = init.appliedIndex
    this.noVotesUntil = init.now
    this.busyAt = init.now
    this.stamp = init.random.fork('stamp').uint32()
  }

  get membership(): Membership {
    return this.configs.last
  }

  get isVoter(): boolean {
    return isVoter(this.membership, this.id)
  }

  /** The durable match index of a voter, for quorum arithmetic. */
  readonly matchOf: (id: NodeId) => LogIndex = matchesOf(this)

  /** The latest round of heartbeats that a voter acknowledged; for quorum arithmetic. */
  readonly roundOf: (id: NodeId) => number = roundsOf(this)

  /** Reports an event of the protocol. Guard costly fields by `tracer.enabled`. */
  event(name: string, fields: LogFields): void {
    if (this.tracer.enabled) this.tracer.event(name, { id: this.id, term: this.term, ...fields })
  }

  /** Marks a subtle branch as run. */
  mark(name: string): void {
    this.tracer.mark(name)
  }

  /** Marks a subtle branch of the code that all algorithms share. */
  markShared(name: string): void {
    this.tracer.mark(`raft/${name}`)
  }
}

/** {@link RaftState.matchOf} of a state. */
export function matchesOf(r: RaftState): (id: NodeId) => LogIndex {
  return (id) => {
    if (id === r.id) return r.log.stableIndex
    const progress = r.progress.get(id)
    return progress === undefined || isIgnored(r, progress) ? 0 : progress.match
  }
}

/** {@link RaftState.roundOf} of a state. */
export function roundsOf(r: RaftState): (id: NodeId) => number {
  return (id) => {
    if (id === r.id) return r.round
    const progress = r.progress.get(id)
    return progress === undefined || isIgnored(r, progress) ? 0 : progress.round
  }
}

/** Whether a peer is excluded from quorums because it has lost its state. Never in plain Raft. */
function isIgnored(r: RaftState, { hasLostState }: Progress): boolean {
  return hasLostState && !countsEmptyVoters(r)
}
