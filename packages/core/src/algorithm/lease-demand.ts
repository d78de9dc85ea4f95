// Leases on demand (ADR 110). Followers may replace a leader early only if it holds no lease, so a
// leader says in its heartbeats that it holds none, until a read asks for one.
//
// Example: A sends rounds up to 7 as leaseless. A lease read arrives, and waits for round 8, which
// is not leaseless. Once a quorum has confirmed round 8, every election quorum includes a follower
// that waits for its election timeout, and A serves further reads by its lease.
import type { Leasing } from './lease.ts'
import { leaseHolds } from './lease.ts'

/** Added to the echo of a leaseless heartbeat. No stamp is this large, so the two cannot be confused. */
export const LEASELESS: number = 2 ** 48

/** A leader keeps its lease for this many election timeouts after the last lease read. */
const KEPT_TIMEOUTS = 5

/** The demand for a lease during one leadership. */
export interface LeaseDemand {
  /** Until when rounds are not leaseless. */
  wantedUntil: number
  /** The last leaseless round. */
  leaselessRound: number
  /** The first round that was sent after each peer's `heldStamp` had arrived. */
  stampRound: number
}

/** A leader's record of a peer's stamps, for reads with `maxStalenessMs`. */
export interface StampedPeer {
  /** The stamp of the peer's latest heartbeat response. */
  readonly stamp: number
  /** A stamp that waits for the confirmation of `stampRound`. */
  heldStamp: number
  /** A stamp that arrived before a confirmed round was sent, and so before any later leader. */
  provenStamp: number
}

/** Leader state used for leases on demand. */
export interface Demanding extends Leasing {
  /** The last round that a quorum confirmed. */
  readonly confirmedRound: number
  /** The leader's records of its peers. */
  readonly peers: readonly StampedPeer[]
  /** `undefined` if the leader always holds a lease. */
  readonly demand: LeaseDemand | undefined
}

/** The demand at the start of a leadership. */
export function noLeaseDemand(): LeaseDemand {
  return { wantedUntil: Number.NEGATIVE_INFINITY, leaselessRound: 0, stampRound: 0 }
}

/** Records a read that a lease would serve. */
export function wantLease({ demand, now, options }: Demanding): void {
  if (demand !== undefined) demand.wantedUntil = now + KEPT_TIMEOUTS * options.electionTimeoutMs
}

/** Whether the leader holds a lease that no follower may cut short. */
export function mayUseLease(r: Demanding): boolean {
  return leaseHolds(r) && r.confirmedRound > (r.demand?.leaselessRound ?? -1)
}

/**
 * Decides whether the round that has just begun is leaseless, and advances the peers' stamps.
 *
 * @param hibernate Whether the group is idle. Its followers keep this statement while they hibernate.
 */
export function reviewDemand(r: Demanding, hibernate: boolean): void {
  const { demand } = r
  if (demand === undefined) return
  if (hibernate || r.now >= demand.wantedUntil) demand.leaselessRound = r.round
  if (r.confirmedRound < demand.stampRound) return
  demand.stampRound = r.round
  for (const p of r.peers) {
    p.provenStamp = p.heldStamp
    p.heldStamp = p.stamp
  }
}

/**
 * The echo of a heartbeat of the current round.
 *
 * @param p The receiver; `undefined` if the heartbeat must not prove that its state is fresh.
 * @param leased Whether the leader may use its lease.
 */
export function echoOf(r: Demanding, p: StampedPeer | undefined, leased: boolean): number {
  const stamp = (leased ? p?.stamp : p?.provenStamp) ?? 0
  return r.demand?.leaselessRound === r.round ? LEASELESS + stamp : stamp
}

/** The stamp that a heartbeat echoes, or 0. */
export function echoedStamp(echo: number): number {
  return echo % LEASELESS
}
