// Replicas that lost their disk. The paper assumes that votes and acknowledged entries are never
// lost. A replica that starts empty, other than at bootstrap, therefore sets `hasLostState`. It
// receives entries, but neither votes nor counts towards a quorum until a leader readmits it.
//
// Example: A leads term 2 and commits entry 8 with B, while C's log ends at 7. B loses its disk. If
// B voted now, C could win term 3 and overwrite entry 8. Instead:
//
// 1. B reports a random incarnation number in the `blank` field of its responses.
// 2. A resets B's match index, and repeats the membership as entry 9 (readmission.ts).
// 3. A and C commit entry 9 without B.
// 4. Once B has entry 9, A returns the incarnation number in the `vouch` field of a heartbeat.
// 5. B stores its readmission, and counts again.
//
// Step 3 is impossible with two voters; see two-voter.ts.
import type { NodeId } from '@quorate/core'
import { resetElectionDeadline } from '../follower/election-timer.ts'
import type { Progress } from '../state/progress.ts'
import type { RaftState } from '../state/state.ts'
import { mustRestore } from './witness.ts'

/** The leader readmits this replica: it votes from now on, once that is durable. */
export function becomeReadmitted(r: RaftState, leader: NodeId): void {
  r.mark('raft/amnesiac/readmitted')
  r.hasLostState = false
  // In this term it may have voted before it lost its state; it does not vote in it again.
  r.vote ??= leader
  r.readmittedSeq = r.seq + 1
  r.out.hardStateChanged = true
  resetElectionDeadline(r)
}

/**
 * The `blank` field of a response: the incarnation number while this replica must not count,
 * otherwise 0. The number is reported until the readmission is durable, because a crash could undo
 * the readmission and block a group that needs this vote.
 *
 * A learner that lacks commands also reports the number, so that it is restored before it becomes a
 * voter. A voter that lacks commands counts like a witness.
 */
export function lostIncarnation(r: RaftState): number {
  return r.hasLostState || r.durableSeq < r.readmittedSeq || (!r.isVoter && mustRestore(r))
    ? r.incarnation
    : 0
}

/**
 * The `vouch` field of a heartbeat: the peer's incarnation once its readmission entry is committed
 * and the peer has that entry, in its log or a snapshot. Otherwise 0.
 */
export function readmittedIncarnation(r: RaftState, p: Progress): number {
  if (!p.hasLostState || p.readmitIndex === 0) return 0
  return Math.min(p.match, r.commitIndex) >= p.readmitIndex ? p.incarnation : 0
}

/** Whether any peer has lost its state, and so needs a leader's heartbeats. */
export function awaitsReadmission(r: RaftState): boolean {
  return r.peers.some((p) => p.hasLostState)
}
