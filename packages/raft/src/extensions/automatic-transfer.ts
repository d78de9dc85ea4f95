// Transfers leadership without a request, to a voter with a higher priority or better connectivity.
//
// Example: A leads, and the link between A and C fails. B refuses C's pre-votes, and lists C in the
// `starved` field of its heartbeat responses. A transfers leadership to B, which reaches both.
import type { NodeId } from '@quorate/core'
import { isMember } from '@quorate/core'
import { awaitsChange } from '@quorate/core/internal'
import { mayTransfer, transfer } from '../leader/transfer.ts'
import type { RaftState } from '../state/state.ts'
import { canCommit } from './readmission.ts'

/** Starts a transfer if a better leader is ready. Called once per heartbeat interval. */
export function considerTransfer(r: RaftState): void {
  // An unhealthy leader may never commit in its term: a peer may need a snapshot that the leader
  // cannot read.
  const mayLeave = r.commitIndex >= r.termStart || r.avoidsLeading
  // A leader that cannot commit must not wait for a commit, since another voter may reach the
  // missing zones. It waits only for a learner, which may add such a zone and has a deadline.
  if (!canCommit(r)) transfer.improve(r, undefined, r.change?.stage === 'learn')
  else if (mayLeave && mayTransfer(r)) transfer.improve(r, r.tookOverAt, awaitsChange(r, 'change'))
}

/** Starts the period in which a new leader keeps its leadership. */
export function delayAutomaticTransfer(r: RaftState): void {
  r.tookOverAt = r.transferring && r.leaderlessAt.size > 0 ? r.now : undefined
  r.handOverAfter = r.now + 2 * r.options.electionTimeoutMs
}

/** Records a member that asks directly for a pre-vote while this replica protects a leader. */
export function noteLeaderless(r: RaftState, from: NodeId, candidate: NodeId): void {
  if (from === candidate && isMember(r.membership, from)) r.leaderlessAt.set(from, r.now)
}
