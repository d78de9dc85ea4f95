// Ballot leader election: which replica starts phase 1, and when. Paxos is safe with any number of
// proposers, but makes progress only if they stop preempting each other.
//
// A voter that misses its leader first holds a pre-vote, with `ask` and `answer`. It prepares only
// if a quorum responds, and no respondent has a live leader.
//
// Example: c leads 1c, and the link between a and c fails. a asks b, which still hears c. So a does
// not prepare 2a, and fetches decided entries from b (test/testdata/chained.txt).
//
// Unlike in Raft, a short log does not disqualify a candidate, because phase 1 supplies the missing
// entries. One voter that reaches a quorum is enough (test/testdata/constrained-election.txt).
import type { NodeId } from '@quorate/core'
import { seekLeader, wakeReplica } from './extensions/hibernation.ts'
import { pullFromNextMember, wakeNextHost } from './extensions/lost-state/discovery.ts'
import { mayCount } from './extensions/lost-state/voting.ts'
import { hasLiveLeader, joining, scheduleElectionTimer } from './follower/election-timer.ts'
import { askSuccessors, successorAnswered } from './follower/next-configuration.ts'
import { sendAnswer, sendAsk } from './follower/pre-vote.ts'
import { startPull } from './follower/pull.ts'
import { startPhase1 } from './prepare.ts'
import {
  isSoleVoter,
  leaderPriority,
  mayLead,
  mayPrepare,
  mustSeekLeader,
} from './state/capability.ts'
import { workingQuorum } from './state/quorums.ts'
import type { PaxosState } from './state/state.ts'
import type { Answer, Ask } from './wire/messages.ts'

/**
 * Handles the expiry of a follower's timer. A voter in plain Paxos takes the last branch, a
 * pre-vote, unless it is the sole voter or lets another go first. The first four branches are for
 * damaged, removed and joining replicas, and for those that may not campaign.
 */
export function handleElectionTimeout(r: PaxosState): void {
  // `pullFromNextMember` fetches decided entries, from each member in turn.
  if (r.relearn !== undefined) pullFromNextMember(r)
  else if (r.awaitsSuccessor) {
    askSuccessors(r)
    // Lost state: not in plain Paxos. An empty replica may have learned an old removal, and be a
    // member again.
    wakeNextHost(r)
  } else if (joining(r)) pullFromNextMember(r)
  else if (!mayPrepare(r)) {
    // Hibernation and lost state: plain Paxos skips these two lines.
    if (mustSeekLeader(r)) seekLeader(r)
    wakeNextHost(r)
    if (mayLead(r)) r.timeouts += 1
    scheduleElectionTimer(r)
  } else if (isSoleVoter(r) || !r.options.asks) {
    startPhase1(r, false)
  } else if (r.now < r.yieldsUntil) {
    r.asking = false
    r.actAt = r.yieldsUntil
  } else {
    if (r.asking) tallyPreVote(r, true)
    if (r.role === 'follower') startPreVote(r)
  }
}

function startPreVote(r: PaxosState): void {
  r.askRound += 1
  if (!r.asking) r.firstAskRound = r.askRound
  r.asking = true
  r.answers.clear()
  r.actAt = r.now + r.options.heartbeatIntervalMs
  r.leader = undefined
  for (const id of r.membership.voters) if (id !== r.id) sendAsk(r, id)
}

/** Responds to a pre-vote request. The response promises nothing. */
export function handleAsk(r: PaxosState, from: NodeId, m: Ask): void {
  if (m.ballot > r.seen) r.seen = m.ballot
  // Leadership transfer and hibernation: plain Paxos skips these two lines.
  if (r.membership.voters.includes(from)) r.leaderlessAt.set(from, r.now)
  if (r.hibernating) wakeReplica(r)
  // Lost state: `mayCount` is true in plain Paxos, which always returns the round.
  sendAnswer(r, from, hasLiveLeader(r) || mayCount(r) ? m.round : 0)
}

/** Records a pre-vote response. */
export function handleAnswer(r: PaxosState, from: NodeId, m: Answer): void {
  if (m.ballot > r.seen) r.seen = m.ballot
  if (r.awaitsSuccessor) return successorAnswered(r, m)
  // Without a live leader, fetch decided entries from the peer. The exception is a replica that
  // does not campaign and whose peer still has a leader: the leader's entries may be in flight on a
  // slow link, which duplicates would congest.
  if (m.decided > r.decided && !hasLiveLeader(r) && !(r.leader && m.happy)) startPull(r, from)
  // A response counts in the round in which it arrives: the round trip may be longer than a round.
  const isAwaited = r.asking && m.round >= r.firstAskRound && m.round <= r.askRound
  if (!isAwaited || !r.membership.voters.includes(from)) return
  r.answers.set(from, m)
  tallyPreVote(r, false)
}

/**
 * Starts phase 1 if a quorum has responded and no respondent has a live leader. Waits for the end
 * of the round unless all voters have responded, and one more round for a voter of higher priority.
 */
function tallyPreVote(r: PaxosState, isRoundOver: boolean): void {
  const { voters } = r.membership
  if (!isRoundOver && r.answers.size < voters.length - 1) return
  let preferred = false
  const own = leaderPriority(r)
  for (const answer of r.answers.values()) {
    if (answer.happy) {
      r.mark('paxos/election/neighbour-content')
      r.deferredRounds = 0
      return
    }
    if (answer.priority > own) preferred = true
  }
  if (r.answers.size + 1 < workingQuorum(voters.length, r.options)) {
    r.mark('paxos/election/no-quorum')
    return
  }
  if (preferred && r.deferredRounds === 0) {
    if (!isRoundOver) return
    r.mark('paxos/election/after-you')
    r.deferredRounds = 1
    return
  }
  startPhase1(r, false)
}
