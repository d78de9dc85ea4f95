// Rounds of heartbeats: they keep followers from campaigning, and each that a quorum answers proves
// that its leader still led when it was sent. Reads, leases and check-quorum all rest on that proof.
import type { LeaderRead, ReadBarriers } from '@quorate/core/algorithm'
import {
  beginRound,
  endHibernation,
  leaseHolds,
  noteConfirmed,
  readBarriers,
} from '@quorate/core/algorithm'
import type { Progress } from '../state/progress.ts'
import { confirmed } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import type { Heartbeat } from '../wire/messages.ts'
import { tellCommit } from './replication.ts'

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

/** Sends a round of heartbeats; the next regular one is due at the next line of the common grid. */
export function startRound(r: RaftState, hibernate = false): void {
  beginRound(r)
  // Before an entry of its own term is committed, a leader does not know the commit index: an echo
  // would make an old one look fresh.
  const leased = isLeased(r) && r.commitIndex >= r.termStart
  for (const p of r.peers) sendHeartbeat(r, p, leased, hibernate)
  confirmRounds(r)
}

/** Sends one heartbeat of the current round. */
export function sendHeartbeat(
  r: RaftState,
  p: Progress,
  leased: boolean,
  hibernate: boolean,
): void {
  const message: Heartbeat = {
    type: 'heartbeat',
    term: r.term,
    round: r.round,
    // A larger commit index than the match would commit conflicting entries of that log.
    commit: Math.min(p.match, r.commitIndex),
    leaderCommit: r.commitIndex,
    // A witness may not know yet that it is one, and would consider its state fresh.
    echo: leased && !r.membership.witnesses.includes(p.id) ? p.stamp : 0,
    hibernate,
    vouch: readmitted(r, p),
  }
  r.out.send(p.id, message)
}

export function confirmRounds(r: RaftState): void {
  const round = confirmed(r.membership, r.options, r.roundOf)
  if (!noteConfirmed(r, round)) return
  membershipConfirmed(r)
  barriers.roundConfirmed(r)
}

/** Whether reads need no round. Without check-quorum, voters elect others while a leader lives. */
function isLeased(r: RaftState): boolean {
  return r.options.checkQuorum && leaseHolds(r)
}

/** Whether an election quorum of the membership is just this replica. */
export function electsAlone(r: RaftState): boolean {
  const { voters, outgoing } = r.membership
  return voters.length === 1 && voters[0] === r.id && outgoing.length === 0
}

/** A leader resumes heartbeats because there is work. */
export function wakeLeader(r: RaftState): void {
  if (endHibernation(r)) startRound(r)
}

function replyToRead(r: RaftState, read: LeaderRead): void {
  r.out.send(read.from, { type: 'readReply', term: r.term, token: read.id, index: read.index })
  const p = r.progress.get(read.from)
  // The follower may not know the commit index yet, and would wait for a heartbeat.
  if (p !== undefined) tellCommit(r, p)
}

/**
 * Which incarnation of a peer that lost its state this leader readmits; 0 where none. The peer holds a membership
 * entry, or a snapshot that contains one, that was appended after the loss and committed without it.
 */
function readmitted(r: RaftState, p: Progress): number {
  if (!p.amnesiac || p.readmitIndex === 0) return 0
  return Math.min(p.match, r.commitIndex) >= p.readmitIndex ? p.incarnation : 0
}

/** This leadership is confirmed: completes a change to the current members. */
function membershipConfirmed(r: RaftState): void {
  const { change } = r
  if (change === undefined || change.stage !== 'confirm' || change.round > r.confirmedRound) return
  r.change = undefined
  r.out.complete(change.id)
}
