// The state of one replica, all of it in one place: plain fields, changed only by the functions
// that are named after what Paxos does.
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
import type { Ballot } from '../wire/ballot.ts'
import type { Floor } from '../wire/floor.ts'
import type { Answer, PaxosMessage } from '../wire/messages.ts'
import type { HardState, Relearn } from './hard-state.ts'
import type { Progress } from './progress.ts'
import type {
  Adoption,
  Briefing,
  Donation,
  Inspection,
  PendingChange,
  PendingFetch,
  PendingRefill,
  Pulling,
  Repair,
  Standing,
} from './under-way.ts'

/** What a replica does in the ballot that it has promised. */
export type PaxosRole = 'follower' | 'preparing' | 'leader'

/** Failures to fetch one snapshot. */
export interface FailedFetch {
  readonly id: string
  readonly index: LogIndex
  readonly times: number
}

/** What a replica is given. */
export type ReplicaContext = Pick<
  ConsensusInit,
  'id' | 'limits' | 'random' | 'tracer' | 'now' | 'appliedIndex'
>

/** One replica's state. */
export class PaxosState {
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
  readonly out: Outbox<PaxosMessage> = outbox()

  /** The time of the current step. */
  now: number
  /** The time of the next tick. */
  wakeAt = 0
  /** Whether the election timer was postponed because the process was paused. */
  stalled = false
  /** The last time at which a leader noticed that it was paused. */
  stalledAt: number = Number.NEGATIVE_INFINITY

  /** Nothing of a smaller ballot is accepted. */
  promised: Ballot
  /** The batch that makes `promised` durable. */
  promiseSeq = 0
  /** The log was last accepted as a whole under this ballot, of the membership in force. */
  accepted: Ballot
  /** The batch that makes `accepted` durable. */
  acceptedSeq = 0
  /** In configurations up to this version it has lost its state and must not count. */
  amnesiacUpTo: number
  /** The question under which memberships it may have voted, while it is open. */
  briefing: Briefing | undefined
  /** The batch that makes the answer durable. */
  briefedSeq = 0
  /** What was accepted and then lost, until the log reaches as far again. */
  floor: Floor | undefined
  /** Decided entries that it lost, and has to fetch again before it takes part. */
  relearn: Relearn | undefined
  /** The members before the first entry. */
  initial: Membership | undefined
  /** The membership in force: that of the last decided stop-sign. */
  membership: Membership
  /** The decided index in the hard state last issued, and when that was. */
  savedDecided: LogIndex
  /** When the hard state was issued last. */
  savedAt: number
  /** Storage still holds entries past the log's end that the next append must remove. */
  leftoverFrom: LogIndex | undefined

  role: PaxosRole = 'follower'
  /** The leader of the promised ballot, once it is known to lead. */
  leader: NodeId | undefined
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

  /** The last batch issued. */
  seq = 0
  /** The last batch known to be durable. */
  durableSeq = 0
  /** The last request for old entries. */
  readId = 0

  /** Until then it has a leader with a quorum, or a recent promise. */
  contentUntil: number = Number.NEGATIVE_INFINITY
  /** When a follower acts: asks its peers, or evaluates their answers. */
  actAt = 0
  /** By which share of the election timeout it waits longer than it must, as last drawn. */
  reluctance = 0
  /** No ballot is promised before: a lease from before the start may still be in use. */
  silentUntil: number
  /** Only {@link grantedTo} gets promises before. */
  grantedUntil: number = Number.NEGATIVE_INFINITY
  /** The leader whose lease this replica supports. */
  grantedTo: NodeId | undefined
  /** The largest ballot seen anywhere. */
  seen: Ballot = 0
  /** The last round of requests. */
  askRound = 0
  /** Whether it is open. */
  asking = false
  /** The round with which it began to ask, when it last lost its leader. */
  firstAskRound = 0
  readonly answers: Map<NodeId, Answer> = new Map()
  /**
   * Since it last followed a leader: the election timeouts with a priority of 0, and the promises while it avoids leading.
   * Its own leadership does not reset it: each failed transfer would stop the group for five election timeouts.
   */
  timeouts = 0
  /** How many rounds it has left to a neighbour of higher priority. */
  patience = 0
  /** Until then it leaves the election to a voter whose entries arrived too late for its own attempt. */
  givesWayUntil: number = Number.NEGATIVE_INFINITY
  /** The time of each voter's last request for a leader, if it is recent. */
  readonly leaderlessAt: Map<NodeId, number> = new Map()

  /** Whether it was removed and does not know yet that the next configuration has a leader. */
  watching = false

  /** The promises for the ballot being prepared; its own once it is durable. */
  readonly promises: Map<NodeId, Standing> = new Map()
  /** Whether the leader requested this takeover. */
  transferring = false
  /** When a proposer repeats what may have been lost. */
  resendAt: number = Number.POSITIVE_INFINITY
  /** The time at which it stops. */
  prepareDeadline: number = Number.POSITIVE_INFINITY
  adoption: Adoption | undefined
  /** An acceptor's log being repaired. */
  repair: Repair | undefined

  /** The leader's records of its peers, in order of id. */
  peers: Progress[] = []
  /** The same by id. */
  readonly progress: Map<NodeId, Progress> = new Map()
  /** Whether voters that have lost their state count all the same, because this leader knows all that they forgot. */
  countsAmnesiacs = false
  /** The ballot under which the log that the leader adopted was accepted. */
  adopted: Ballot = 0
  /** Where that log ended. */
  syncIndex: LogIndex = 0
  /** When heartbeats are due. */
  heartbeatAt: number = Number.POSITIVE_INFINITY
  /** When it became the leader. */
  leaderSince = 0
  /** The same, if the previous leader asked it to lead while it reached a member without a leader. */
  tookOverAt: number | undefined = undefined
  /** Undecided entries that it adopted or proposed, by batch. */
  readonly undecided: Inflight = inflight()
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
  /** Reads that ask a quorum of voters, by token. */
  readonly inspections: Map<number, Inspection> = new Map()
  /** None of those passes before this much is decided here, unless another voter answers. */
  inspectedFrom: LogIndex = Number.POSITIVE_INFINITY
  /** When the first of those is sent again. */
  retryInspectionsAt: number = Number.POSITIVE_INFINITY
  /** When the first of the reads that were forwarded is sent again. */
  retryReadsAt: number = Number.POSITIVE_INFINITY
  /** Whether it is to lead only where no other can. */
  avoidsLeading = false
  transfer: Transfer | undefined
  /** The current round of catching up, for automatic transfers. */
  catchUp: CatchingUp['catchUp']
  /** The pause after a transfer by priority. */
  priorityPause: Transferring<Progress>['priorityPause']
  /** The earliest time of the next automatic leadership transfer. */
  handOverAfter = 0
  /** The earliest time of the next stop-sign for a voter that has lost its state. */
  readmitAfter = 0
  /** For how many heartbeat intervals committed entries have waited for a leader's disk without a completed write. */
  stalledBeats = 0
  /** The same for entries that wait for a read, without a completed one. */
  unreadBeats = 0
  /** `applying` at the leader's last heartbeat. */
  watchedIndex = 0
  /** Until then it promises no candidate: it has resigned for its stalled disk. */
  abstainsUntil: number = Number.NEGATIVE_INFINITY
  change: PendingChange | undefined
  /** Where the leader's log ended when the current round of catching up for a stop-sign began. */
  catchUpTo: LogIndex = 0
  /** When that round ends. */
  catchUpUntil: number = Number.NEGATIVE_INFINITY
  /** The latest snapshot in storage. */
  snapshot: SnapshotMeta | undefined
  fetch: PendingFetch | undefined
  /** The last one that could not be fetched. */
  failedFetch: FailedFetch = { id: '', index: 0, times: 0 }
  /** Its donor: the only member that a replica without members knows. */
  failedDonor: NodeId | undefined
  pulling: Pulling | undefined
  /** The hosts that a damaged or empty replica asks to wake its group, the next one first. */
  hostsToWake: readonly NodeId[] = []
  refill: PendingRefill | undefined
  /** Old entries being read for others, by the read. */
  readonly donations: Map<number, Donation> = new Map()
  /** When there was last anything to do. */
  busyAt: number
  /** Whether it has stopped waiting for or sending heartbeats. */
  hibernating = false
  /** A follower's count of its answers to heartbeats. No two starts of a replica count from the same. */
  stamp = 0
  /** When those answers were sent, oldest first, for bounded staleness. */
  readonly stamps: { readonly stamp: number; readonly at: number }[] = []
  /** Once `index` is applied, a local read shows all that was decided at `at`. */
  fresh: { readonly index: LogIndex; readonly at: number } = {
    index: 0,
    at: Number.NEGATIVE_INFINITY,
  }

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
    this.amnesiacUpTo = hard.amnesiacUpTo
    this.floor = hard.floor
    this.relearn = hard.relearn
    this.initial = hard.initial
    this.membership = configs.at(decided).membership
    this.savedDecided = hard.decided
    this.savedAt = init.now
    this.decided = decided
    this.applying = init.appliedIndex
    this.applied = init.appliedIndex
    this.silentUntil = init.now
    this.busyAt = init.now
  }

  /** The version of the membership in force, which every message carries. */
  get config(): number {
    return this.membership.version
  }

  /** Whether it has lost its state, and does not count. */
  get amnesiac(): boolean {
    return this.config <= this.amnesiacUpTo || this.relearn !== undefined
  }

  get isVoter(): boolean {
    return this.membership.voters.includes(this.id)
  }

  /** Whether what is applied here is to be replaced by a snapshot, which has not come yet. */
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
   * Whether messages of a replica are accepted that is not a member: one that has just been
   * removed.
   */
  watchedBy(id: NodeId): boolean {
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

/** Whether what a peer acknowledges counts for nothing. */
export function isIgnored(r: PaxosState, { amnesiac }: Progress): boolean {
  return amnesiac && !r.countsAmnesiacs
}
