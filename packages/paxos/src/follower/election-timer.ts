// The election timer: when a follower starts to look for another leader. Each sign of a leader
// resets it.
import { isMember } from '@quorate/core'
import { TIMEOUTS_MAX, mayPrepare, seeks } from '../state/capability.ts'
import { NO_CONFIGURATION } from '../state/hard-state.ts'
import type { PaxosState } from '../state/state.ts'

// Replicas that lost their leader at the same time act at different times, by up to this share of
// the election timeout.
const RELUCTANCE = 0.2

// Longer than the three after which a request is first overdue. In between, a host that sends a message becomes the donor: the
// members that this replica knows may all be gone.
const NEXT_DONOR_BEATS = 5

/** A message of a leader with a quorum has arrived, or a ballot was promised: resets the timer. */
export function becomeContent(r: PaxosState): void {
  r.contentUntil = r.now + r.options.electionTimeoutMs
  r.asking = false
  r.patience = 0
  actLater(r)
}

/** Sets the time at which a follower misses its leader. */
export function actLater(r: PaxosState): void {
  if (r.relearn !== undefined) {
    r.actAt = r.now + NEXT_DONOR_BEATS * r.options.heartbeatIntervalMs
    return
  }
  if (r.watching) {
    r.actAt = r.now + r.options.heartbeatIntervalMs
    return
  }
  if (joining(r)) {
    r.actAt = r.now + NEXT_DONOR_BEATS * r.options.heartbeatIntervalMs
    return
  }
  if (r.role !== 'follower' || !mayPrepare(r)) {
    // A voter may become able to lead with the last message of its leader.
    const misses = seeks(r) || wakesHosts(r) || (r.role === 'follower' && r.isVoter)
    r.actAt = misses ? r.now + r.options.electionTimeoutMs : Number.POSITIVE_INFINITY
    return
  }
  const from = Math.max(r.now, r.contentUntil) + lastInTurn(r)
  r.actAt = from + r.options.electionTimeoutMs * RELUCTANCE * r.reluctance
}

/**
 * Whether the replica still learns who the members are, itself perhaps among them. In a hibernating group
 * no other replica would notice that an answer was lost.
 */
export function joining(r: PaxosState): boolean {
  if (r.config === 0) return r.hostsToWake.length > 0
  return r.pulling !== undefined && !isMember(r.membership, r.id)
}

/** Whether it is empty and no leader has answered it yet: it may be a member, whatever its log says. */
function wakesHosts(r: PaxosState): boolean {
  return r.amnesiacUpTo === NO_CONFIGURATION && r.hostsToWake.length > 0
}

/** The leader is lost, or reports that it has no quorum: looks for another without the timeout. */
export function becomeDiscontent(r: PaxosState): void {
  r.contentUntil = Number.NEGATIVE_INFINITY
  r.asking = false
  if (r.role !== 'follower' || !mayPrepare(r)) return actLater(r)
  // Not at once: the replica that caused this may be about to lead, and others notice it at the
  // same time.
  r.actAt = r.now + lastInTurn(r) + r.options.heartbeatIntervalMs * (0.1 + r.reluctance)
}

/**
 * How much longer a replica waits that should not lead, so that all others can campaign first. Not after many of their
 * campaigns have failed: each promise restarts the wait, and they may repeat sooner than it ends.
 */
function lastInTurn(r: PaxosState): number {
  return r.avoidsLeading && r.timeouts <= TIMEOUTS_MAX ? 2 * r.options.electionTimeoutMs : 0
}

/** Whether it needs no other leader than the one it has. */
export function isContent(r: PaxosState): boolean {
  return r.role !== 'follower' || r.now < r.contentUntil
}

/** A follower was addressed by its leader and waits for it again. */
export function wake(r: PaxosState): void {
  r.hibernating = false
  becomeContent(r)
}

/**
 * The leader of a hibernating group may be down: asks it to wake up, and looks for another if there
 * is no answer. To do so at once would depose a leader that only hibernates.
 */
export function wakeFollower(r: PaxosState): void {
  if (r.role === 'leader' || !r.hibernating) return
  r.mark('paxos/hibernation/follower-woken')
  r.hibernating = false
  becomeContent(r)
  if (r.leader !== undefined) {
    r.out.send(r.leader, { type: 'wake', config: r.config, ballot: r.promised })
  }
}
