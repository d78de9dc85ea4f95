// The state of one replica, all of it in one place: plain fields, changed only by the functions
// that are named after what Raft does.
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
import { isVoter, membersOf } from '@quorate/core'
import type {
  CatchingUp,
  ConfigHistory,
  Inflight,
  Outbox,
  PendingReads,
  ReplicaLog,
  Transfer,
  Transferring,
} from '@quorate/core/algorithm'
import { inflight, outbox, pendingReads } from '@quorate/core/algorithm'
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
   * When the stage is overdue. An overdue `confirm` is abandoned, and so is `learn` unless the lag has shrunk. `change` cannot
   * be abandoned: once its last entry is overdue, it no longer holds a leader that should not lead.
   */
  deadline: number
  /** How many entries a new voter lacked at most when the deadline was set. */
  lag: number
  /** In `confirm`: the round of heartbeats that proves that no other leader has changed them since. */
  round: number
}

/** A snapshot being fetched. */
export interface PendingFetch {
  readonly snapshot: SnapshotMeta
  /** The offer it answers. */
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

/** What a replica is given. */
export type ReplicaContext = Pick<
  ConsensusInit,
  'id' | 'limits' | 'random' | 'tracer' | 'now' | 'appliedIndex'
>

/** One replica's state. */
export class RaftState {
  readonly id: NodeId
  readonly options: ResolvedOptions
  /** What it must stay within. */
  readonly limits: Limits
  readonly random: Random
  readonly tracer: Tracer
  readonly log: ReplicaLog
  /** The memberships in the log. */
  readonly configs: ConfigHistory
  /** The effects of the current step. */
  readonly out: Outbox<RaftMessage> = outbox()

  /** The time of the current step. */
  now: number
  /** The time of the next tick. */
  wakeAt = 0
  /** Whether an election was postponed because the process was paused. */
  stalled = false
  /** The last time at which a leader noticed that it was paused. */
  stalledAt: number = Number.NEGATIVE_INFINITY

  /** The latest term seen. */
  term: Epoch
  /** The batch that makes it durable. */
  termSeq = 0
  /** The candidate that got this replica's vote in it. */
  vote: NodeId | undefined
  /** The members before the first entry. */
  readonly initial: Membership | undefined
  /** Whether it has lost its state. */
  amnesiac: boolean
  /** The number of this incarnation, so that no other one is readmitted by mistake; never 0. */
  readonly incarnation: number
  /** If it has lost its state: its log matches that of its term's leader up to here. */
  verified: LogIndex = 0
  /** The batch that makes its readmission durable. */
  readmittedSeq = 0
  /** The last entry it once acknowledged and may have lost; see {@link HardState.lostIndex}. */
  lostIndex: LogIndex
  /** That entry's term. */
  lostTerm: Epoch
  /** Whether none of the entries that it may have lost is known to have been committed. */
  lostUndecided = false
  lacksCommands: boolean
  /** The commit index in the hard state last issued, and when that was. */
  savedCommit: LogIndex
  /** When the hard state was issued last. */
  savedAt: number
  /** Storage still holds entries past the log's end that the next append must remove. */
  leftoverFrom: LogIndex | undefined

  role: RaftRole = 'follower'
  /** The leader of the term, where known. */
  leader: NodeId | undefined
  /** Every entry up to here is committed. */
  commitIndex: LogIndex
  /** Every entry up to here has been delivered to the state machine. */
  applying: LogIndex
  /** Every entry up to here has been applied. */
  applied: LogIndex
  /** Entries that were delivered and are not applied yet. */
  readonly applyInflight: Inflight = inflight()
  /** The current read of old entries to apply; 0: none. */
  applyReading = 0

  /** The last batch issued. */
  seq = 0
  /** Whether storage held nothing when this replica started. */
  neverStored = false
  /** The last batch known to be durable. */
  durableSeq = 0
  /** The last request for old entries. */
  readId = 0

  /** When it campaigns. */
  electionDeadline = 0
  /** How long it waits for a leader, as last drawn. */
  electionTimeout = 0
  /** No candidate gets a vote before: a leader may still rely on a promise from before the start. */
  silentUntil: number
  /** The time of the last message from a leader. */
  heardAt: number = Number.NEGATIVE_INFINITY
  heardFrom: NodeId | undefined
  /** The answers to the current campaign; its own once it is durable. */
  readonly votes: Map<NodeId, boolean> = new Map()
  /** The batch that makes its own vote durable. */
  voteSeq = 0
  /** Whether it has led, and has followed and elected no other since. */
  ledLast = false
  /** Whether the leader requested the campaign. */
  transferring = false
  /** Whether its requests are to be relayed, because an earlier campaign had no result. */
  relaying = false
  /** The member that relayed a vote to it in this campaign; after the election, the voter that is to take over for that. */
  relayedBy: NodeId | undefined
  /** Among more than five voters, those that sent it a vote, their own or a relayed one, since it last chose one of them. */
  relays: readonly NodeId[] = []

  /** The leader's records of its peers, in order of id. */
  peers: Progress[] = []
  /** The same by id. */
  readonly progress: Map<NodeId, Progress> = new Map()
  appendId = 0
  /** The leader's first entry. */
  termStart: LogIndex = 0
  /** When heartbeats are due. */
  heartbeatAt: number = Number.POSITIVE_INFINITY
  /** When it became the leader. */
  leaderSince = 0
  /** The same, if the previous leader asked it to lead while it reached a member without a leader. */
  tookOverAt: number | undefined = undefined
  /** Uncommitted entries that it proposed, by batch. */
  readonly uncommitted: Inflight = inflight()
  /** The last round of heartbeats. */
  round = 0
  /** The last round that a quorum confirmed. */
  confirmedRound = 0
  /** The rounds not confirmed yet and when each was sent, oldest first. */
  readonly rounds: { readonly round: number; readonly at: number }[] = []
  /** Until when it may answer reads by its lease. */
  leaseUntil: number = Number.NEGATIVE_INFINITY
  /** Rounds up to this one do not renew the lease. */
  leaseAfterRound = 0
  readonly reads: PendingReads = pendingReads()
  /** The largest index with which a read has passed on the word of a leader. */
  readIndex: LogIndex = 0
  /** When those that were sent to a leader are looked through for answers that are overdue. */
  retryReadsAt: number = Number.POSITIVE_INFINITY
  /** Whether it is to lead only where no other can. */
  avoidsLeading = false
  /** Whether it campaigns despite a priority of 0, because no other replica may be able to win. */
  standsIn = false
  /** If it should not lead: its timeouts without a campaign, and the votes that it gave or was refused, since it had a leader. */
  setbacks = 0
  transfer: Transfer | undefined
  /** The current round of catching up. */
  catchUp: CatchingUp['catchUp']
  /** The earliest time of the next automatic leadership transfer. */
  handOverAfter = 0
  /** The pause after the last transfer by priority. */
  priorityPause: Transferring<Progress>['priorityPause']
  /** For how many heartbeat intervals committed entries have waited for a leader's disk without a completed write. */
  stalledBeats = 0
  /** The same for entries that wait for a read, without a completed one. */
  unreadBeats = 0
  /** `applying` at the leader's last heartbeat. */
  watchedIndex = 0
  /** When the last entries for a removed replica have arrived, even over a slow line. */
  tellRemovedAfter: number = Number.NEGATIVE_INFINITY
  change: PendingChange | undefined
  /** The latest snapshot in storage. */
  snapshot: SnapshotMeta | undefined
  fetch: PendingFetch | undefined
  /** The snapshot whose fetch failed last, and how often it did. */
  failedFetch: { readonly id: string; readonly index: LogIndex; times: number } = {
    id: '',
    index: 0,
    times: 0,
  }
  refill: PendingRefill | undefined
  /** The hosts that connected while it knew neither a leader nor, for certain, the members; until it acknowledges entries after its repair. */
  contacts: readonly NodeId[] = []
  /** When there was last anything to do. */
  busyAt: number
  /** Whether it has stopped waiting for or sending heartbeats. */
  hibernating = false
  /** A follower's count of its answers to heartbeats; it begins anywhere, so that no two starts share one. */
  stamp: number
  /** When those answers were sent, oldest first, for bounded staleness. */
  readonly stamps: { readonly stamp: number; readonly at: number }[] = []
  /** Once `index` is applied, a local read shows all that was committed at `at`. */
  fresh: { readonly index: LogIndex; readonly at: number } = {
    index: 0,
    at: Number.NEGATIVE_INFINITY,
  }
  /**
   * Members that reach this replica and may not reach the leader, with the time of their last vote request or answer to
   * a probe of zones, if it is recent. The name is that in {@link Transferring}.
   */
  readonly leaderlessAt: Map<NodeId, number> = new Map()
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
    this.amnesiac = hard.amnesiac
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
    this.silentUntil = init.now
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

/** Whether what a peer acknowledges counts for nothing. */
function isIgnored(r: RaftState, { amnesiac }: Progress): boolean {
  return amnesiac && !countsAmnesiacs(r)
}

/**
 * Whether this leader cannot have been replaced, and so has all that a peer has lost. Until it commits in its term, a
 * third member may hold a later membership from an earlier leader, and be elected by that.
 */
export function countsAmnesiacs(r: RaftState): boolean {
  return r.commitIndex >= r.termStart ? isIndispensable(r, r.id) : isOneOfTwo(r, r.id)
}

/** Whether no membership of this log elects a leader without a member, as it is one of two voters. */
function isIndispensable(r: RaftState, id: NodeId): boolean {
  // Until a membership is committed, others may elect by the one before it.
  for (let config = r.configs.at(r.log.lastIndex); ; config = r.configs.at(config.index - 1)) {
    const { voters, outgoing } = config.membership
    if (![voters, outgoing].some((half) => half.length <= 2 && half.includes(id))) return false
    if (config.index <= r.commitIndex) return true
  }
}

/**
 * Whether nothing was committed without a member either, though this log may lack the last entries: they have added no
 * third voter to a group of two, since that is a learner first, with the consent of both.
 */
export function isOneOfTwo(r: RaftState, id: NodeId): boolean {
  const isPair = membersOf(r.membership).length <= 2
  return isPair && r.options.commitSlack === 0 && isIndispensable(r, id)
}
