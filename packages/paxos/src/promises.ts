// The end of phase 1: the proposer collects promises, and adopts a log once a quorum has promised.
// No promise counts before it is durable, including the proposer's own.
import type { NodeId } from '@quorate/core'
import { voteOutcome } from '@quorate/core'
import { adopt, handleAdoptedEntries } from './adopt.ts'
import { countablePromises } from './extensions/lost-state/voting.ts'
import { becomeFollower } from './follower/become-follower.ts'
import { handleLatePromise } from './leader/replication.ts'
import { prepareAll } from './prepare.ts'
import { isSoleVoter, lostSuffix } from './state/capability.ts'
import { wellFormed } from './state/log.ts'
import { prepareQuorum } from './state/quorums.ts'
import type { PaxosState } from './state/state.ts'
import type { Promise1b } from './wire/messages.ts'

/** Retransmits the requests of phase 1, and abandons the ballot at its deadline. */
export function tickPreparing(r: PaxosState): void {
  // The only voter waits for nothing but its disk, and another attempt would wait as long.
  if (r.now >= r.prepareDeadline && r.durableSeq < r.promiseSeq && isSoleVoter(r)) {
    r.prepareDeadline = r.now + r.options.electionTimeoutMs
  } else if (r.now >= r.prepareDeadline) {
    r.mark('paxos/prepare/gave-up')
    becomeFollower(r, r.promised, undefined)
    // The attempt may fail again for the same reason: other voters get time to try first.
    r.actAt = r.now + r.options.electionTimeoutMs * (0.5 + r.jitter)
    return
  }
  if (r.now < r.resendAt) return
  if (r.durableSeq >= r.promiseSeq) prepareAll(r)
  else r.resendAt = r.now + r.options.heartbeatIntervalMs
  if (r.adoption !== undefined) {
    r.mark('paxos/adopt/pulled-again')
    adopt(r)
  }
}

/**
 * Counts a promise for exactly the current ballot, once per acceptor.
 *
 * Example: b promises 1a with an empty log, and the message is delayed. b and c then choose x in
 * 2c. If a counted the old promise for 3a, a would lead with an empty log and overwrite x.
 */
export function handlePromise(r: PaxosState, from: NodeId, m: Promise1b): void {
  if (m.ballot !== r.promised || r.role === 'follower') {
    r.mark('paxos/prepare/stale-promise')
    // The entries arrived after the deadline, and would be late again. Their sender has them
    // already, so let the sender campaign first.
    if (m.ballot === r.promised && m.entries.length > 0) {
      r.yieldsUntil = r.now + 3 * r.options.electionTimeoutMs
    }
    return
  }
  if (r.role === 'leader') return handleLatePromise(r, from, m)
  if (!r.membership.voters.includes(from) || !wellFormed(m.entries, m.prev, m.ballot)) return
  if (m.decided > m.length) return
  const began = r.adoption !== undefined
  const { accepted, length, decided, blank, floor, prev, entries } = m
  // A repeated promise has no entries, and must not replace the one that has.
  if ((r.promises.get(from)?.entries.length ?? 0) === 0) {
    r.promises.set(from, { accepted, length, decided, blank, floor, prev, entries })
  }
  // A voter that has lost its disk since its first promise has another log than the one that is
  // adopted.
  if (!began) tallyPromises(r)
  else if (!blank) handleAdoptedEntries(r, from, m)
}

/** Counts the proposer's own promise once it is durable. */
export function ownPromiseDurable(r: PaxosState): void {
  if (r.role !== 'preparing' || r.durableSeq < r.promiseSeq || r.promises.has(r.id)) return
  // Restart the deadline: `prepare` is sent only now, and the acceptors' writes may take as long.
  r.prepareDeadline = r.now + r.options.electionTimeoutMs
  const { accepted, decided, hasLostState: blank } = r
  const length = r.log.lastIndex
  const reported = { accepted, length, decided, blank, floor: lostSuffix(r) }
  r.promises.set(r.id, { ...reported, prev: length, entries: [] })
  tallyPromises(r)
}

/** Proceeds to adoption if a prepare quorum has promised. */
function tallyPromises(r: PaxosState): void {
  const { voters } = r.membership
  // Lost state: in plain Paxos, `countablePromises` counts every voter in `r.promises`.
  const outcome = voteOutcome(voters, countablePromises(r), prepareQuorum(voters.length, r.options))
  // The proposer cannot lead without its own durable promise, whoever else has promised.
  if (outcome === 'won' && r.promises.has(r.id)) adopt(r)
}
