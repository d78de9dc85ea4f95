// Hibernation: an idle group stops its heartbeats and election timers, so that it costs no
// messages. A follower then cannot detect a failed leader by silence, and must be woken.
//
// Example: all logs end at the committed entry 8, and A has been idle for `hibernateAfterMs`. A
// sets `hibernate` in its heartbeats, and stops sending them once B and C have confirmed. Later B
// gets a read. B restarts its election timer and sends `wake` to A. If A is alive, it resumes
// heartbeats in the same term. Otherwise B's timer expires.
//
// The leader's side is shared with Paxos; see `tickLeader` and `wakeLeader`.
import type { NodeId } from '@quorate/core'
import { isMember, membersOf } from '@quorate/core'
import { backdateElectionTimer, resetElectionDeadline } from '../follower/election-timer.ts'
import { sendAppend, sendProbe } from '../leader/replication.ts'
import { wakeLeader } from '../leader/rounds.ts'
import type { RaftState } from '../state/state.ts'
import type { Heartbeat } from '../wire/messages.ts'

/** Stops the election timer at the leader's request, if this follower has nothing to wait for. */
export function maybeHibernate(r: RaftState, m: Heartbeat): void {
  if (!r.reportsLostPeers) return
  // A pending read needs the election timer, to detect a failed leader. A state transfer needs
  // heartbeats: it is abandoned without them, and its end starts the timer.
  const sleeps = m.hibernate && r.reads.size === 0 && r.refill === undefined
  if (sleeps && r.commitIndex === r.log.lastIndex && m.leaderCommit === r.commitIndex) {
    r.hibernating = true
    r.electionDeadline = Number.POSITIVE_INFINITY
  }
}

/** Ends a follower's hibernation, so that it expects heartbeats again. */
export function resumeElectionTimer(r: RaftState): void {
  if (!r.hibernating) return
  r.hibernating = false
  resetElectionDeadline(r)
}

/**
 * Asks a hibernating leader to resume heartbeats, and starts the election timer in case the leader
 * is down. An immediate campaign would depose a healthy leader.
 */
export function wakeFollower(r: RaftState): void {
  if (r.role === 'leader' || !r.hibernating) return
  r.mark('raft/hibernation/follower-woken')
  resumeElectionTimer(r)
  if (r.leader !== undefined) r.out.send(r.leader, { type: 'wake', term: r.term })
}

/** Ends hibernation in any role, because a member has no leader. */
export function wakeReplica(r: RaftState): void {
  if (r.role === 'leader') wakeLeader(r)
  else wakeFollower(r)
}

/** Handles a member that has no leader, or lacks entries that this leader recorded as matching. */
export function handleWake(r: RaftState, from: NodeId): void {
  // A non-member gets no heartbeats, so its requests would keep the group awake.
  if (!isMember(r.membership, from)) return
  wakeReplica(r)
  const p = r.progress.get(from)
  if (p === undefined) return
  // On a slow link, the peer misses heartbeats because they wait behind entries. An empty request
  // finds out whether those entries were lost, without sending them again.
  if (p.state === 'replicate' && p.inflight.count > 0) return sendProbe(r, p)
  // The peer may have restarted with a damaged log, so probe it again.
  if (p.state === 'replicate') p.becomeProbe()
  sendAppend(r, p)
}

/** Asks a possible member to wake its leader, and records the host for {@link seekLeader}. */
export function seekLeaderAt(r: RaftState, peer: NodeId): void {
  r.out.send(peer, { type: 'wake', term: r.term })
  if (!r.contacts.includes(peer)) r.contacts = [...r.contacts, peer]
  if (r.electionDeadline === Number.POSITIVE_INFINITY) resetElectionDeadline(r)
}

/** Asks all possible members to wake their leader, or to elect one. */
export function seekLeader(r: RaftState): void {
  r.mark('raft/hibernation/leader-sought')
  // Skip the known leader, which may only be behind a slow link.
  // During a repair, ask it too, because it may be hibernating.
  const spared = r.contacts.length > 0 ? r.id : r.leader
  for (const id of new Set([...membersOf(r.membership), ...r.contacts])) {
    if (id !== r.id && id !== spared) r.out.send(id, { type: 'wake', term: r.term })
  }
}

/** Forgets the hosts recorded by {@link seekLeaderAt} once this replica's state is complete. */
export function stopSeekingIfRepaired(r: RaftState): void {
  // A message from the leader is not enough, because it may predate the hibernation.
  if (r.contacts.length > 0 && !r.hasLostState && r.lostIndex === 0) r.contacts = []
}

/**
 * Counts the silence that the driver has measured like missing heartbeats. A follower then campaigns,
 * and a leader without a quorum steps down, when they would have in a busy group.
 */
export function countSilence(r: RaftState, peer: NodeId, silentMs: number): void {
  const p = r.progress.get(peer)
  if (r.role === 'leader' && p !== undefined) {
    wakeLeader(r)
    p.heardAt = Math.min(p.heardAt, r.now - silentMs)
  } else if (r.role === 'follower' && peer === r.leader) backdateElectionTimer(r, silentMs)
}
