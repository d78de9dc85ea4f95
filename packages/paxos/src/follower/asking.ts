// The questions and answers of ballot leader election. They promise nothing.
import type { NodeId } from '@quorate/core'
import { leaderPriority } from '../state/capability.ts'
import type { PaxosState } from '../state/state.ts'
import { isContent } from './election-timer.ts'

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
