// Tracks which voters have found their leader gone, so that they can elect a successor before the
// election timeout (ADR 110). The signal may be false, so nothing here assumes that the leader has
// stopped. How to campaign is up to each algorithm.
//
// Example: A leads without a lease, and its process ends. A's port refuses B and C, which
// report that to each other. Each then has a quorum of reports and campaigns after a short random
// delay. If only B is refused, B has no quorum, and C keeps protecting A.
import type { Epoch, NodeId } from '../ids.ts'
import type { Random } from '../random.ts'
import { LEASELESS } from './lease-demand.ts'

/** The stamp that turns a heartbeat response into a report. */
export const GONE_STAMP: number = LEASELESS
/** The stamp that withdraws a report. */
export const BACK_STAMP: number = GONE_STAMP + 1

/** A voter's report that the leader is gone. */
interface GoneReport {
  readonly from: NodeId
  readonly at: number
  readonly priority: number
}

/** What a replica knows about the loss of its leader. */
export interface Failover {
  /** The epoch of the newest heartbeat. */
  epoch: Epoch
  /** The round of the newest heartbeat. */
  round: number
  /** Whether the newest heartbeat was leaseless. */
  isLeaseless: boolean
  /** Whether the newest heartbeat asked to hibernate. */
  isIdle: boolean
  /** Whether the driver has reported the leader gone, and no leader has been heard since. */
  isGone: boolean
  /** When the driver last reported the leader gone. */
  goneAt: number
  /** The last report of each voter in `epoch`, including this replica. */
  reports: readonly GoneReport[]
  /** When to campaign early; infinity for never. */
  campaignAt: number
  /** Until when a leader that was replaced early may still consider itself the leader. */
  overlapUntil: number
}

/** Replica state used for early elections. */
export interface FailingOver {
  /** The host of this replica. */
  readonly id: NodeId
  /** Role in the current epoch. */
  readonly role: string
  /** The time of the current step. */
  readonly now: number
  /** The options of the algorithm. */
  readonly options: {
    readonly electionTimeoutMs: number
    readonly heartbeatIntervalMs: number
    readonly clockDriftMax: number
  }
  /** The source of the delay before a campaign. */
  readonly random: Random
  /** What the replica knows about the loss of its leader. */
  readonly failover: Failover
}

const NO_REPORTS: readonly GoneReport[] = []

/** The state of a replica that has heard no leader. */
export function noFailover(): Failover {
  return {
    epoch: 0,
    round: 0,
    isLeaseless: false,
    isIdle: false,
    isGone: false,
    goneAt: Number.NEGATIVE_INFINITY,
    reports: NO_REPORTS,
    campaignAt: Number.POSITIVE_INFINITY,
    overlapUntil: Number.NEGATIVE_INFINITY,
  }
}

/**
 * Records whether a heartbeat of the current leader is leaseless. Only the newest round counts: a
 * delayed heartbeat must not undo the promise that a later round's lease relies on.
 */
export function noteRound(
  { failover }: FailingOver,
  epoch: Epoch,
  m: { readonly round: number; readonly echo: number; readonly hibernate: boolean },
): void {
  if (epoch !== failover.epoch) failover.reports = NO_REPORTS
  else if (m.round < failover.round) return
  failover.epoch = epoch
  failover.round = m.round
  failover.isLeaseless = m.echo >= LEASELESS
  failover.isIdle = m.hibernate
}

/** A leader has been heard: protects it again. */
export function noteLeaderAlive({ failover }: FailingOver): void {
  failover.isGone = false
  failover.campaignAt = Number.POSITIVE_INFINITY
}

/** Forgets the leader's heartbeats, because epochs begin anew. */
export function forgetLeader(r: FailingOver): void {
  noteLeaderAlive(r)
  r.failover.epoch = -1
}

/**
 * Records the driver's report that the leader of `epoch` is gone.
 *
 * @returns `false` if that leader may hold a lease, so that the report must be ignored.
 */
export function noteLeaderGone({ failover, now }: FailingOver, epoch: Epoch): boolean {
  if (failover.epoch !== epoch || !failover.isLeaseless) return false
  failover.isGone = true
  failover.goneAt = now
  return true
}

/** Records the report of a voter, which may be this replica. */
export function noteReport(r: FailingOver, from: NodeId, priority: number): void {
  const { failover, now } = r
  const others = failover.reports.filter((report) => report.from !== from)
  failover.reports = [...others, { from, at: now, priority }]
  // The early winner may transfer its leadership to this replica.
  extendOverlap(r, now)
}

/** Forgets the report of a voter that has heard the leader again, and the campaign that may rest on it. */
export function dropReport({ failover }: FailingOver, from: NodeId): void {
  failover.reports = failover.reports.filter((report) => report.from !== from)
  failover.campaignAt = Number.POSITIVE_INFINITY
}

/** Whether a voter, which may be this replica, has reported the leader gone, and has not withdrawn that. */
export function hasReported({ failover }: FailingOver, voter: NodeId): boolean {
  return failover.reports.some(({ from }) => from === voter)
}

/**
 * Whether this replica and `voter` have both found the leader gone. Only such a candidate may be
 * elected early, because another would not know that it must be provisional.
 */
export function agreesGone(r: FailingOver, voter: NodeId): boolean {
  const { isGone, reports } = r.failover
  return isGone && reports.some(({ from, at }) => from === voter && r.now < at + reportLifeMs(r))
}

/** Schedules an early campaign. The random delay keeps voters apart, and a higher priority goes first. */
export function scheduleEarlyCampaign(r: FailingOver, priority: number): void {
  const { failover } = r
  const yields = failover.reports.some((report) => report.priority > priority)
  const beats = (yields ? 0.5 : 0) + 0.25 * r.random.fraction()
  failover.campaignAt = Math.min(failover.campaignAt, r.now + beats * r.options.heartbeatIntervalMs)
}

/** Records this replica's election. Its voters may have heard the old leader until their votes. */
export function noteElected(r: FailingOver, isTransfer: boolean): void {
  if (!isTransfer) extendOverlap(r, Math.min(r.now, r.failover.goneAt + reportLifeMs(r)))
  noteLeaderAlive(r)
}

/** Whether this replica leads while its predecessor may not have stepped down yet. */
export function isProvisional(r: FailingOver): boolean {
  return r.role === 'leader' && r.now < r.failover.overlapUntil
}

function reportLifeMs(r: FailingOver): number {
  return r.options.electionTimeoutMs / 2
}

/**
 * A leader that is cut off steps down at its first heartbeat after an election timeout. If it
 * hibernates, its host takes up to half a timeout longer to notice the silence.
 */
function extendOverlap({ failover, options }: FailingOver, cutOffAt: number): void {
  const timeouts = 1 + (failover.isIdle ? 0.5 : 0)
  const stepDownMs = timeouts * options.electionTimeoutMs + options.heartbeatIntervalMs
  const until = cutOffAt + stepDownMs * (1 + options.clockDriftMax)
  failover.overlapUntil = Math.max(failover.overlapUntil, until)
}
