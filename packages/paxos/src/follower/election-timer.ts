// The election timer: when a follower starts to look for another leader. Each sign of a leader
// resets it.
import { isMember } from '@quorate/core'
import { TIMEOUTS_MAX, mayPrepare, mustSeekLeader } from '../state/capability.ts'
import { NO_CONFIGURATION } from '../state/hard-state.ts'
import type { PaxosState } from '../state/state.ts'

// Replicas that lost their leader at the same time act at different times, by up to this share of
// the election timeout.
const JITTER_MAX = 0.2

// Heartbeat intervals until the next donor is tried. A request is overdue after three. In between,
// any host that sends a message becomes the donor: the members that this replica knows may all be
// gone.
const NEXT_DONOR_BEATS = 5

/** Restarts the timer after a message from a leader with a quorum, or after a promise. */
export function resetElectionTimer(r: PaxosState): void {
  r.leaderAliveUntil = r.now + r.options.electionTimeoutMs
  r.asking = false
  r.deferredRounds = 0
  scheduleElectionTimer(r)
}

/** Lets the timer start `byMs` ago at the latest. */
export function backdateElectionTimer(r: PaxosState, byMs: number): void {
  const until = r.now + Math.max(0, r.options.electionTimeoutMs - byMs)
  if (until >= r.leaderAliveUntil) return
  r.leaderAliveUntil = until
  scheduleElectionTimer(r)
}

/** Sets the time of the next `handleElectionTimeout`. */
export function scheduleElectionTimer(r: PaxosState): void {
  if (r.relearn !== undefined) {
    r.actAt = r.now + NEXT_DONOR_BEATS * r.options.heartbeatIntervalMs
    return
  }
  if (r.awaitsSuccessor) {
    r.actAt = r.now + r.options.heartbeatIntervalMs
    return
  }
  if (joining(r)) {
    r.actAt = r.now + NEXT_DONOR_BEATS * r.options.heartbeatIntervalMs
    return
  }
  if (r.role !== 'follower' || !mayPrepare(r)) {
    // A voter may become able to lead with the last message of its leader.
    const misses = mustSeekLeader(r) || wakesHosts(r) || (r.role === 'follower' && r.isVoter)
    r.actAt = misses ? r.now + r.options.electionTimeoutMs : Number.POSITIVE_INFINITY
    return
  }
  const from = Math.max(r.now, r.leaderAliveUntil) + avoidanceDelay(r)
  r.actAt = from + r.options.electionTimeoutMs * JITTER_MAX * r.jitter
}

/**
 * Whether the replica is still fetching the membership, which may include it. It needs its own
 * retry timer: in a hibernating group, no other replica would notice a lost response.
 */
export function joining(r: PaxosState): boolean {
  if (r.config === 0) return r.hostsToWake.length > 0
  return r.pulling !== undefined && !isMember(r.membership, r.id)
}

/**
 * Whether the replica is empty and no leader has answered it yet: it may be a member, whatever its
 * log says.
 */
function wakesHosts(r: PaxosState): boolean {
  return r.lostStateUpTo === NO_CONFIGURATION && r.hostsToWake.length > 0
}

/** Shortens the timer when the leader is known to be gone, or has resigned. */
export function expireElectionTimer(r: PaxosState): void {
  r.leaderAliveUntil = Number.NEGATIVE_INFINITY
  r.asking = false
  if (r.role !== 'follower' || !mayPrepare(r)) return scheduleElectionTimer(r)
  // Not at once: the replica that caused this may be about to lead, and others notice it at the
  // same time.
  r.actAt = r.now + avoidanceDelay(r) + r.options.heartbeatIntervalMs * (0.1 + r.jitter)
}

/**
 * How much longer a replica waits that should not lead, so that all others can campaign first. Not
 * after many of their campaigns have failed: each promise restarts the wait, and they may repeat
 * sooner than it ends.
 */
function avoidanceDelay(r: PaxosState): number {
  return r.avoidsLeading && r.timeouts <= TIMEOUTS_MAX ? 2 * r.options.electionTimeoutMs : 0
}

/**
 * Whether this replica leads, prepares, or has heard a leader or promised a ballot within an
 * election timeout.
 */
export function hasLiveLeader(r: PaxosState): boolean {
  return r.role !== 'follower' || r.now < r.leaderAliveUntil
}
