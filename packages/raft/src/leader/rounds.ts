// Heartbeat rounds and the leader lease. Heartbeats keep followers from campaigning. A quorum of
// responses to one round proves that no later leader had been elected when the round was sent.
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
import { readmittedIncarnation } from '../extensions/lost-state.ts'
import type { Progress } from '../state/progress.ts'
import { confirmed, electsAlone } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import type { Heartbeat } from '../wire/messages.ts'
import { sendCommit } from './replication.ts'

/** Read barriers at a leader of Raft. */
export const barriers: ReadBarriers<RaftState> = readBarriers({
  committed(r) {
    if (r.commitIndex >= r.termStart) return r.commitIndex
    r.mark('raft/read/before-term-commit')
    return -1
  },
  confirmsAlone: electsAlone,
  isLeased,
  wake: wakeLeader,
  startRound,
  reply: replyToRead,
})

/**
 * Sends a heartbeat to every peer. The next round is due at the next multiple of the heartbeat
 * interval.
 *
 * Plain Raft needs only `beginRound`, `sendHeartbeat` and `confirmRounds`. The rest computes the
 * `echo`, for bounded staleness and fast failover; see the stamps in state/progress.ts.
 */
export function startRound(r: RaftState, hibernate = false): void {
  beginRound(r)
  reviewDemand(r, hibernate) // Fast failover: not in plain Raft.
  // Before an entry of its own term is committed, a leader does not know the commit index: an echo
  // would make an old one look fresh.
  const knowsCommit = r.commitIndex >= r.termStart
  const leased = isLeased(r)
  for (const p of r.peers) {
    // A witness may not know yet that it is one, and would consider its state fresh.
    const mayEcho = knowsCommit && !r.membership.witnesses.includes(p.id)
    // Plain Raft sends an echo of 0, and does not hibernate.
    sendHeartbeat(r, p, echoOf(r, mayEcho ? p : undefined, leased), hibernate)
  }
  confirmRounds(r)
}

/** Sends one heartbeat of the current round. */
export function sendHeartbeat(r: RaftState, p: Progress, echo: number, hibernate: boolean): void {
  const message: Heartbeat = {
    type: 'heartbeat',
    term: r.term,
    round: r.round,
    // The paper's `leaderCommit`. A heartbeat checks no log, so a larger index than the match would
    // commit conflicting entries at the follower.
    commit: Math.min(p.match, r.commitIndex),
    // The remaining fields are for extensions: not in plain Raft.
    leaderCommit: r.commitIndex,
    echo,
    hibernate,
    vouch: readmittedIncarnation(r, p),
  }
  r.out.send(p.id, message)
}

/** Renews the lease and completes waiting reads if a quorum has responded to a further round. */
export function confirmRounds(r: RaftState): void {
  const round = confirmed(r.membership, r.options, r.roundOf)
  if (!noteConfirmed(r, round)) return
  membershipConfirmed(r)
  barriers.roundConfirmed(r)
}

/**
 * Whether the leader holds a lease, so that reads need no round (Ongaro, section 6.4.1). With check
 * quorum, a follower refuses other candidates for an election timeout after each heartbeat, so no
 * other leader can be elected in that time.
 *
 * Example: A, the leader of term 2, sends round 7 at 5,000 ms. B receives it at 5,010 and refuses
 * votes until 6,010. B's response completes the quorum at 5,300. The lease counts from 5,000,
 * because A cannot know when B received the heartbeat. It lasts 900 ms instead of 1,000, because
 * B's clock may run faster (`clockDriftMax`). So A serves lease reads until 5,900.
 */
function isLeased(r: RaftState): boolean {
  // Fast failover can withhold the lease. In plain Raft it holds until `leaseUntil`, except during
  // a leadership transfer.
  return r.options.checkQuorum && mayUseLease(r)
}

/** A hibernating leader resumes heartbeats because there is work. Not in plain Raft. */
export function wakeLeader(r: RaftState): void {
  if (endHibernation(r)) startRound(r)
}

function replyToRead(r: RaftState, read: LeaderRead): void {
  r.out.send(read.from, { type: 'readReply', term: r.term, token: read.id, index: read.index })
  const p = r.progress.get(read.from)
  // The follower may not know the commit index yet, and would wait for a heartbeat.
  if (p !== undefined) sendCommit(r, p)
}

/** This leadership is confirmed: completes a change to the current members. */
function membershipConfirmed(r: RaftState): void {
  const { change } = r
  if (change === undefined || change.stage !== 'confirm' || change.round > r.confirmedRound) return
  r.change = undefined
  r.out.complete(change.id)
}
