// Heartbeat rounds. A round that a quorum acknowledges in the leader's ballot proves that no newer
// leader existed when the round was sent. Reads and leases depend on that proof.
import type { NodeId } from '@quorate/core'
import type { LeaderRead, ReadBarriers } from '@quorate/core/internal'
import {
  beginRound,
  echoOf,
  endHibernation,
  mayUseLease,
  noteConfirmed,
  readBarriers,
  reviewDemand,
} from '@quorate/core/internal'
import type { PendingChange } from '../state/pending.ts'
import type { Progress } from '../state/progress.ts'
import { confirmQuorum, prepareQuorum, reachedBy } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'

/**
 * The leader's read barriers. A new leader serves none until its adopted log is decided.
 *
 * Example: a decides slot 5 in 1a, responds to the client, and fails. b wins 2b and adopts slot 5,
 * but its decided index is still 4. A read at index 4 would miss a completed write.
 */
export const barriers: ReadBarriers<PaxosState> = readBarriers({
  committed(r) {
    if (r.decided >= r.syncIndex) return r.decided
    r.mark('paxos/read/before-sync-decided')
    return -1
  },
  confirmsAlone,
  isLeased: mayUseLease, // Leases: false in plain Paxos.
  wake: wakeLeader,
  startRound,
  reply: replyToRead,
})

/**
 * Sends a round of heartbeats. The next regular round is due at the next multiple of the interval.
 *
 * Plain Paxos does not need the `echo`, or the lines that compute it. It serves bounded staleness
 * and fast failover; see the stamps in state/progress.ts.
 */
export function startRound(r: PaxosState, hibernate = false): void {
  beginRound(r)
  reviewDemand(r, hibernate) // Fast failover: not in plain Paxos.
  // Before the adopted log is decided, a leader does not know the decided index: an echo would make
  // an old one look fresh.
  const mayEcho = r.decided >= r.syncIndex
  const leased = mayUseLease(r) // Leases: false in plain Paxos.
  for (const p of r.peers) {
    // Plain Paxos sends an echo of 0, and does not hibernate.
    sendHeartbeat(r, p.id, echoOf(r, mayEcho ? p : undefined, leased), true, hibernate)
  }
  notifyJoiners(r)
  confirmRounds(r)
}

/** Sends one heartbeat of the current round. */
export function sendHeartbeat(
  r: PaxosState,
  to: NodeId,
  echo: number,
  happy: boolean,
  hibernate: boolean,
): void {
  r.out.send(to, {
    type: 'heartbeat',
    config: r.config,
    ballot: r.promised,
    round: r.round,
    happy,
    hibernate,
    decided: r.decided,
    echo,
  })
}

/** Renews the lease and releases the reads of the latest round that a quorum has acknowledged. */
export function confirmRounds(r: PaxosState): void {
  const { voters } = r.membership
  const round = reachedBy(voters, confirmQuorum(voters.length, r.options), r.roundOf)
  if (!noteConfirmed(r, round)) return
  barriers.roundConfirmed(r)
  if (r.change !== undefined) membersConfirmed(r)
}

/** Whether this replica's vote alone prevents other leaders. */
function confirmsAlone(r: PaxosState): boolean {
  const { voters } = r.membership
  return r.isVoter && voters.length === 1 && prepareQuorum(1, r.options) === 1
}

function replyToRead(r: PaxosState, read: LeaderRead): void {
  r.out.send(read.from, {
    type: 'readReply',
    config: r.config,
    ballot: r.promised,
    token: read.id,
    index: read.index,
  })
  const p = r.progress.get(read.from)
  // The follower may not know the decided index yet, and would wait for a heartbeat.
  if (p !== undefined) sendDecide(r, p)
}

/** A hibernating leader resumes heartbeats because there is work. Not in plain Paxos. */
export function wakeLeader(r: PaxosState): void {
  if (endHibernation(r)) startRound(r)
}

/** Sends a peer the decided index, unless the next entries will carry it: not under load. */
export function sendDecide(r: PaxosState, p: Progress): void {
  if (!p.isSynced || r.decided < r.log.lastIndex) return
  const decided = Math.min(p.match, r.decided)
  if (decided <= p.decidedSent) return
  p.decidedSent = decided
  r.out.send(p.id, { type: 'decide', config: r.config, ballot: r.promised, decided })
}

/** Announces the group to joining members: they fetch decided entries, and answer. */
function notifyJoiners(r: PaxosState): void {
  const { change } = r
  if (change === undefined || change.stage !== 'learn') return
  for (const id of newVoters(r, change)) {
    if (!r.progress.has(id)) sendHeartbeat(r, id, 0, true, false)
  }
}

export function newVoters(r: PaxosState, { target }: PendingChange): readonly NodeId[] {
  return target.voters.filter((id) => !r.membership.voters.includes(id))
}

/** Whether a replica is about to become a voter. */
export function joins(r: PaxosState, id: NodeId): boolean {
  return r.change?.target.voters.includes(id) === true
}

/** This leadership is confirmed: completes a change to the current members. */
function membersConfirmed(r: PaxosState): void {
  const { change } = r
  if (change === undefined || change.stage !== 'confirm' || change.round > r.confirmedRound) return
  r.change = undefined
  if (change.id !== undefined) r.out.complete(change.id)
}
