// Ballot leader election: which replica prepares, and when. It depends on whether peers have a
// leader with a quorum, never on the length of logs: one voter that reaches a quorum is enough for
// the group to work.
import type { NodeId } from '@quorate/core'
import { seekLeader, sendAnswer, sendAsk } from './follower/asking.ts'
import { actLater, isContent, joining, wakeFollower } from './follower/election-timer.ts'
import { askToRelearn, startPull, wakeAgain } from './follower/pull.ts'
import { askSuccessors, successorAnswered } from './follower/next-configuration.ts'
import { wakeLeader } from './leader/rounds.ts'
import { takeOver } from './prepare.ts'
import { leaderPriority, leadsAlone, mayLead, mayPrepare, seeks } from './state/capability.ts'
import { acceptQuorum, workingQuorum } from './state/quorums.ts'
import type { PaxosState } from './state/state.ts'
import type { Answer, Ask } from './wire/messages.ts'

/** A follower's time to act has come. */
export function act(r: PaxosState): void {
  if (r.relearn !== undefined) askToRelearn(r)
  else if (r.watching) {
    askSuccessors(r)
    // An empty replica may have learned an old removal, and be a member again.
    wakeAgain(r)
  } else if (joining(r)) askToRelearn(r)
  else if (!mayPrepare(r)) {
    if (seeks(r)) seekLeader(r)
    wakeAgain(r)
    if (mayLead(r)) r.timeouts += 1
    actLater(r)
  } else if (leadsAlone(r) || !r.options.asks) {
    takeOver(r, false)
  } else if (r.now < r.givesWayUntil) {
    r.asking = false
    r.actAt = r.givesWayUntil
  } else {
    if (r.asking) weigh(r, true)
    if (r.role === 'follower') ask(r)
  }
}

function ask(r: PaxosState): void {
  r.askRound += 1
  if (!r.asking) r.firstAskRound = r.askRound
  r.asking = true
  r.answers.clear()
  r.actAt = r.now + r.options.heartbeatIntervalMs
  r.leader = undefined
  for (const id of r.membership.voters) if (id !== r.id) sendAsk(r, id)
}

/** Sends a peer the state of this replica. */
export function handleAsk(r: PaxosState, from: NodeId, m: Ask): void {
  if (m.ballot > r.seen) r.seen = m.ballot
  if (r.membership.voters.includes(from)) r.leaderlessAt.set(from, r.now)
  if (r.hibernating) stirred(r)
  sendAnswer(r, from, isContent(r) || mayCount(r) ? m.round : 0)
}

/**
 * Whether its promise may count. If not, its answer belongs to no round: it would start campaigns that fail, and keep a
 * voter that reaches a quorum content. One that has lost its state counts only where all must accept (`knowsAll`).
 */
function mayCount(r: PaxosState): boolean {
  const { length } = r.membership.voters
  return !r.amnesiac || acceptQuorum(length, r.options) >= length
}

/** Handles a peer's answer. */
export function handleAnswer(r: PaxosState, from: NodeId, m: Answer): void {
  if (m.ballot > r.seen) r.seen = m.ballot
  if (r.watching) return successorAnswered(r, m)
  // The leader is unreachable, but not all peers: decided entries can be fetched from one of them.
  // One that does not campaign keeps a leader that others have: its entries may be on a slow line, which copies would fill.
  if (m.decided > r.decided && !isContent(r) && !(r.leader && m.happy)) startPull(r, from)
  // An answer counts in the round in which it arrives: its way may take longer than a round.
  const isAwaited = r.asking && m.round >= r.firstAskRound && m.round <= r.askRound
  if (!isAwaited || !r.membership.voters.includes(from)) return
  r.answers.set(from, m)
  weigh(r, false)
}

/**
 * Prepares if no peer that answers has a leader, and those that answer are a quorum. Before the end
 * of the round only if no further answer can change the result.
 */
function weigh(r: PaxosState, over: boolean): void {
  const { voters } = r.membership
  if (!over && r.answers.size < voters.length - 1) return
  let preferred = false
  const own = leaderPriority(r)
  for (const answer of r.answers.values()) {
    if (answer.happy) {
      r.mark('paxos/election/neighbour-content')
      r.patience = 0
      return
    }
    if (answer.priority > own) preferred = true
  }
  if (r.answers.size + 1 < workingQuorum(voters.length, r.options)) {
    r.mark('paxos/election/no-quorum')
    return
  }
  if (preferred && r.patience === 0) {
    if (!over) return
    r.mark('paxos/election/after-you')
    r.patience = 1
    return
  }
  takeOver(r, false)
}

/** An active member has no leader. */
export function stirred(r: PaxosState): void {
  if (r.role === 'leader') wakeLeader(r)
  else wakeFollower(r)
}
