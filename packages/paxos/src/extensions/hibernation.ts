// Hibernation: an idle group stops its heartbeats and election timers after `hibernateAfterMs`.
// Safety is unaffected, because promises stay and leases expire as usual. But silence no longer
// reveals a failed leader, so a request or the driver's report must restart the timers.
//
// Example: a leads 1a, and fails while the group hibernates. A read arrives at b, which sends
// `wake` to a and waits for an election timeout. b's pre-vote then wakes c, which waits for an
// election timeout too. After that, b or c is elected.
//
// The leader resumes in `wakeLeader` (leader/rounds.ts).
import type { NodeId } from '@quorate/core'
import { backdateElectionTimer, resetElectionTimer } from '../follower/election-timer.ts'
import { sendAsk } from '../follower/pre-vote.ts'
import { wakeLeader } from '../leader/rounds.ts'
import type { Progress } from '../state/progress.ts'
import type { PaxosState } from '../state/state.ts'
import type { Heartbeat } from '../wire/messages.ts'

/**
 * Whether a peer can do without heartbeats. A voter that has lost its state needs them until it may
 * vote; for a learner this does not matter.
 */
export function mayHibernate(r: PaxosState, p: Progress): boolean {
  return p.briefed && !(p.hasLostState && r.membership.voters.includes(p.id))
}

/** Stops the election timer at the leader's request, unless this follower has unfinished work. */
export function hibernateIfIdle(r: PaxosState, m: Heartbeat): void {
  if (!r.reportsLostPeers) return
  // A forwarded read needs the election timer: this heartbeat may be the leader's last.
  const isIdle = r.reads.size === 0 && r.decided === r.log.lastIndex
  if (m.hibernate && isIdle && m.decided === r.decided) {
    r.hibernating = true
    r.actAt = Number.POSITIVE_INFINITY
  }
}

/** Restarts the election timer of a hibernating follower that has heard from its leader. */
export function resumeFollowing(r: PaxosState): void {
  r.hibernating = false
  resetElectionTimer(r)
}

/**
 * The leader of a hibernating group may be down: asks it to wake up, and looks for another if there
 * is no response. To do so at once would depose a leader that only hibernates.
 */
export function wakeFollower(r: PaxosState): void {
  if (r.role === 'leader' || !r.hibernating) return
  r.mark('paxos/hibernation/follower-woken')
  r.hibernating = false
  resetElectionTimer(r)
  if (r.leader !== undefined) {
    r.out.send(r.leader, { type: 'wake', config: r.config, ballot: r.promised })
  }
}

/** Ends hibernation in any role, because another member is looking for a leader. */
export function wakeReplica(r: PaxosState): void {
  if (r.role === 'leader') wakeLeader(r)
  else wakeFollower(r)
}

/**
 * Asks all voters for a leader: this wakes a hibernating leader, and those that could replace it.
 */
export function seekLeader(r: PaxosState): void {
  r.mark('paxos/hibernation/leader-sought')
  for (const id of r.membership.voters) if (id !== r.id) sendAsk(r, id)
}

/**
 * Counts the silence that the driver has measured like missing heartbeats. A follower then campaigns,
 * and a leader without a quorum steps down, when they would have in a busy group.
 */
export function countSilence(r: PaxosState, peer: NodeId, silentMs: number): void {
  const p = r.progress.get(peer)
  if (r.role === 'leader' && p !== undefined) {
    wakeLeader(r)
    p.heardAt = Math.min(p.heardAt, r.now - silentMs)
  } else if (r.role === 'follower' && peer === r.leader) backdateElectionTimer(r, silentMs)
}
