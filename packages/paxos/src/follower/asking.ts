// The questions and answers of ballot leader election. They promise nothing.
import type { NodeId } from '@quorate/core'
import { leaderPriority } from '../state/capability.ts'
import type { PaxosState } from '../state/state.ts'
import { isContent } from './election-timer.ts'
import { startPull } from './pull.ts'

/** Requests the state of one voter. */
export function sendAsk(r: PaxosState, to: NodeId): void {
  r.out.send(to, { type: 'ask', config: r.config, ballot: r.promised, round: r.askRound })
}

/** Answers, or, with round 0, only announces a configuration. */
export function sendAnswer(r: PaxosState, to: NodeId, round: number): void {
  r.out.send(to, {
    type: 'answer',
    config: r.config,
    ballot: r.promised,
    round,
    happy: isContent(r),
    led: r.leader !== undefined,
    priority: leaderPriority(r),
    decided: r.decided,
  })
}

/**
 * Asks all voters for a leader: this wakes a hibernating leader, and those that could replace it.
 */
export function seekLeader(r: PaxosState): void {
  r.mark('paxos/hibernation/leader-sought')
  for (const id of r.membership.voters) if (id !== r.id) sendAsk(r, id)
}

/**
 * A replica without members contacts a host, since the leader of a hibernating group would not find it. It has no timer,
 * and its one donor may have no replica of the group, or no snapshot yet: the leader's heartbeats repeat the request, and
 * go on until this replica answers them.
 */
export function seekGroup(r: PaxosState, peer: NodeId): void {
  r.out.send(peer, { type: 'wake', config: r.config, ballot: r.promised })
  startPull(r, peer)
}
