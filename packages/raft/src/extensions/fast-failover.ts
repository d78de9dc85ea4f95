// Fast failover (ADR 110): voters whose leader is gone elect a successor without waiting for the
// election timeout. If that fails, the election timer still runs.
//
// Example: A leads term 4 without a lease, and is killed. The driver tells B and C, which report it
// to each other. B campaigns first. C grants its vote although it heard A a moment ago.
//
// The bookkeeping is shared with Paxos; see `gone-leader.ts` and `lease-demand.ts` in @quorate/core.
import type { NodeId } from '@quorate/core'
import { isVoter, membersOf } from '@quorate/core'
import {
  agreesGone,
  BACK_STAMP,
  dropReport,
  GONE_STAMP,
  hasReported,
  noteLeaderGone,
  noteReport,
  scheduleEarlyCampaign,
} from '@quorate/core/internal'
import { becomeFollower } from '../follower/become-follower.ts'
import { upToDate } from '../follower/election-timer.ts'
import { heartbeatReply } from '../follower/heartbeats.ts'
import { electionOutcome } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import type { HeartbeatReply, VoteRequest } from '../wire/messages.ts'
import { leaderPriority } from './priority.ts'

/** Handles the driver's report that a peer is gone. */
export function handlePeerGone(r: RaftState, peer: NodeId): void {
  if (r.role !== 'follower' || peer !== r.leader || !r.isVoter || r.hasLostState) return
  // A restarted replica may have confirmed a newer round than those that it has seen since.
  if (r.now < r.noVotesUntil || !noteLeaderGone(r, r.term)) return
  report(r, GONE_STAMP)
}

/** After a heartbeat: withdraws this replica's report, so that a later refusal of another voter does not depose the leader. */
export function withdrawReport(r: RaftState): void {
  if (!r.failover.isGone && hasReported(r, r.id)) report(r, BACK_STAMP)
}

function report(r: RaftState, stamp: number): void {
  const m = { ...heartbeatReply(r, 0), stamp }
  for (const id of membersOf(r.membership)) if (id !== r.id && id !== r.leader) r.out.send(id, m)
  handleGoneReport(r, r.id, m)
}

/** Counts a voter's report of this term, and schedules a campaign once an election quorum agrees. */
export function handleGoneReport(r: RaftState, from: NodeId, m: HeartbeatReply): void {
  if (r.role === 'leader' || !isVoter(r.membership, from)) return
  if (m.stamp === BACK_STAMP) dropReport(r, from)
  else noteReport(r, from, m.priority)
  if (electionOutcome(r.membership, r.options, (id) => agreesGone(r, id)) === 'won') {
    scheduleEarlyCampaign(r, leaderPriority(r))
  }
}

/** Whether the early campaign that is due now should start. There is only one attempt. */
export function takeEarlyCampaign(r: RaftState): boolean {
  r.failover.campaignAt = Number.POSITIVE_INFINITY
  return r.role === 'follower' && r.term === r.failover.epoch && leaderPriority(r) > 0
}

/**
 * Gives way to an early candidate that gets this replica's pre-vote. Early campaigns start close
 * together, and a split vote would cost an election timeout. Of two pre-candidates with equal logs,
 * the smaller ID continues.
 */
export function yieldToEarlyCandidate(r: RaftState, m: VoteRequest): void {
  if (!agreesGone(r, m.candidate)) return
  r.failover.campaignAt = Number.POSITIVE_INFINITY
  const isEqual = upToDate(r.log.lastIndex, r.log.lastEpoch, m.lastIndex, m.lastTerm)
  if (r.role === 'pre-candidate' && (!isEqual || m.candidate < r.id)) {
    becomeFollower(r, r.term, undefined)
  }
}
