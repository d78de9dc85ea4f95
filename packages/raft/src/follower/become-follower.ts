// The transition from any role to follower, including the cleanup when a leader steps down.
import type { Epoch, NodeId } from '@quorate/core'
import { assert } from '@quorate/core'
import { leaderFound, leaderLost, settleTransfer } from '@quorate/core/internal'
import { voteForWinner } from '../extensions/two-voter.ts'
import type { RaftState } from '../state/state.ts'
import { resetElectionDeadline } from './election-timer.ts'
import { nextToken } from './forwarded-reads.ts'

/** Moves to a term, or stays in it, as a follower. The vote survives within a term. */
export function becomeFollower(r: RaftState, term: Epoch, leader: NodeId | undefined): void {
  assert(term >= r.term, 'terms never fall')
  if (term > r.term) {
    r.term = term
    r.vote = undefined
    r.out.hardStateChanged = true
    r.verified = 0 // Lost state: not in plain Raft.
  }
  const wasLeader = r.role === 'leader'
  // A candidate's higher term alone does not reset the election timer: if only this replica can
  // win, other candidates would delay it again and again.
  const waits = r.role !== 'follower' || leader !== undefined
  r.role = 'follower'
  r.leader = leader
  r.votes.clear()
  r.transferring = false
  if (wasLeader) stopLeading(r)
  if (leader !== undefined) {
    r.ledLast = false // Two-voter groups: not in plain Raft.
    // Two-voter groups: in plain Raft, a losing candidate keeps its vote.
    voteForWinner(r, leader)
    // Completes a leadership transfer, and sends waiting reads to the new leader.
    settleTransfer(r)
    leaderFound(r)
  }
  if (waits || r.electionDeadline === Number.POSITIVE_INFINITY) resetElectionDeadline(r)
  r.event('become-follower', { leader: leader ?? null })
}

function stopLeading(r: RaftState): void {
  r.peers = []
  r.progress.clear()
  r.heartbeatAt = Number.POSITIVE_INFINITY
  r.leaseUntil = Number.NEGATIVE_INFINITY
  r.uncommitted.reset()
  r.rounds.length = 0
  r.hibernating = false
  abandonChange(r)
  leaderLost(r, nextToken)
}

/** A former leader does not know the outcome of the change. */
function abandonChange(r: RaftState): void {
  if (r.change === undefined) return
  r.out.reject(r.change.id, 'OUTCOME_UNKNOWN', 'leadership was lost during the change', undefined)
  r.change = undefined
}
