// Fast failover (ADR 110): voters whose leader is gone elect a successor without waiting for the
// election timeout. A quorum of reports takes the place of the pre-vote.
//
// Example: a leads 1a without a lease, and is killed. The driver tells b and c, which report it to
// each other. b prepares 2b. c promises, although its grant to a has not expired.
//
// The bookkeeping is shared with Raft; see `gone-leader.ts` and `lease-demand.ts` in @quorate/core.
import type { NodeId } from '@quorate/core'
import { membersOf } from '@quorate/core'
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
import { heartbeatReply } from '../follower/heartbeat-reply.ts'
import { startPhase1 } from '../prepare.ts'
import { leaderPriority } from '../state/capability.ts'
import { workingQuorum } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'
import type { HeartbeatReply } from '../wire/messages.ts'

/** Handles the driver's report that a peer is gone. */
export function handlePeerGone(r: PaxosState, peer: NodeId): void {
  if (r.role !== 'follower' || peer !== r.leader) return
  // A restarted replica may have confirmed a newer round than those that it has seen since.
  if (r.now < r.startupGrantUntil || !noteLeaderGone(r, r.promised)) return
  // A learner has no vote, but may now follow the successor at once.
  if (!r.isVoter || r.hasLostState) return
  report(r, GONE_STAMP)
}

/** After a heartbeat: withdraws this replica's report, so that a later refusal of another voter does not depose the leader. */
export function withdrawReport(r: PaxosState): void {
  if (r.promised !== r.failover.epoch) return
  if (!r.failover.isGone && hasReported(r, r.id)) report(r, BACK_STAMP)
}

function report(r: PaxosState, stamp: number): void {
  const m = { ...heartbeatReply(r, 0, false), stamp }
  for (const id of membersOf(r.membership)) if (id !== r.id && id !== r.leader) r.out.send(id, m)
  handleGoneReport(r, r.id, m)
}

/** Counts a voter's report of this ballot, and schedules a campaign once a quorum agrees. */
export function handleGoneReport(r: PaxosState, from: NodeId, m: HeartbeatReply): void {
  const { voters } = r.membership
  if (r.role === 'leader' || m.ballot !== r.promised || !voters.includes(from)) return
  if (m.stamp === BACK_STAMP) dropReport(r, from)
  else noteReport(r, from, m.priority)
  if (voters.filter((id) => agreesGone(r, id)).length >= workingQuorum(voters.length, r.options)) {
    scheduleEarlyCampaign(r, leaderPriority(r))
  }
}

/** Starts the early campaign that is due, unless another has begun. There is only one attempt. */
export function campaignEarly(r: PaxosState): void {
  r.failover.campaignAt = Number.POSITIVE_INFINITY
  if (r.promised !== r.failover.epoch || leaderPriority(r) === 0 || r.now < r.yieldsUntil) return
  r.event('campaign-early', {})
  startPhase1(r, false)
}
