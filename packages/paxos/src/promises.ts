// Counting promises: a proposer leads once a quorum has promised its ballot and the log that they leave
// behind is adopted. No promise counts before it is durable.
import type { NodeId } from '@quorate/core'
import { voteOutcome } from '@quorate/core'
import { adopt, adoptionArrived, isWhole } from './adopt.ts'
import { becomeFollower } from './follower/become-follower.ts'
import { promisedLate } from './leader/replication.ts'
import { prepareAll } from './prepare.ts'
import { leadsAlone, missing } from './state/capability.ts'
import { wellFormed } from './state/log.ts'
import { inspectQuorum, knowsAll, prepareQuorum } from './state/quorums.ts'
import type { PaxosState } from './state/state.ts'
import { reaches } from './wire/floor.ts'
import type { Promise1b } from './wire/messages.ts'

/** A proposer repeats messages that may have been lost, and finally stops. */
export function tickPreparing(r: PaxosState): void {
  // The only voter waits for nothing but its disk, and another attempt would wait as long.
  if (r.now >= r.prepareDeadline && r.durableSeq < r.promiseSeq && leadsAlone(r)) {
    r.prepareDeadline = r.now + r.options.electionTimeoutMs
  } else if (r.now >= r.prepareDeadline) {
    r.mark('paxos/prepare/gave-up')
    becomeFollower(r, r.promised, undefined)
    // The attempt may fail again for the same reason: other voters get time to try first.
    r.actAt = r.now + r.options.electionTimeoutMs * (0.5 + r.reluctance)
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

/** Counts a promise of exactly this ballot, once for each acceptor. */
export function handlePromise(r: PaxosState, from: NodeId, m: Promise1b): void {
  if (m.ballot !== r.promised || r.role === 'follower') {
    r.mark('paxos/prepare/stale-promise')
    // Entries that take longer than an attempt would do so again. Their sender needs none, and goes first.
    if (m.ballot === r.promised && m.entries.length > 0) {
      r.givesWayUntil = r.now + 3 * r.options.electionTimeoutMs
    }
    return
  }
  if (r.role === 'leader') return promisedLate(r, from, m)
  if (!r.membership.voters.includes(from) || !wellFormed(m.entries, m.prev, m.ballot)) return
  if (m.decided > m.length) return
  const began = r.adoption !== undefined
  const { accepted, length, decided, blank, floor, prev, entries } = m
  // A repeated promise has no entries, and must not replace the one that has.
  if ((r.promises.get(from)?.entries.length ?? 0) === 0) {
    r.promises.set(from, { accepted, length, decided, blank, floor, prev, entries })
  }
  // A voter that has lost its disk since its first promise has another log than the one that is adopted.
  if (!began) tally(r)
  else if (!blank) adoptionArrived(r, from, m)
}

/** Counts its own promise, now that it is durable. */
export function ownPromiseDurable(r: PaxosState): void {
  if (r.role !== 'preparing' || r.durableSeq < r.promiseSeq || r.promises.has(r.id)) return
  // Its `prepare` has left only now, and the acceptors need as long for their disks.
  r.prepareDeadline = r.now + r.options.electionTimeoutMs
  const { accepted, decided, amnesiac: blank } = r
  const length = r.log.lastIndex
  const standing = { accepted, length, decided, blank, floor: missing(r) }
  r.promises.set(r.id, { ...standing, prev: length, entries: [] })
  tally(r)
}

function tally(r: PaxosState): void {
  const { voters } = r.membership
  const all = [...r.promises.values()]
  const whole = all.filter(isWhole)
  const forgetful = all.filter(({ blank }) => blank).length
  const countsAmnesiacs = knowsAll(voters.length, forgetful, r.options)
  // Every accept quorum includes one of these logs, as with two voters: an entry that all of them lack is not decided.
  const showsAll = whole.length >= inspectQuorum(voters.length, r.options)
  const gave = (id: NodeId): true | undefined => {
    const standing = r.promises.get(id)
    if (standing === undefined) return undefined
    if (standing.blank) return countsAmnesiacs ? true : undefined
    const { floor } = standing
    if (floor === undefined || whole.some((each) => reaches(each, floor))) return true
    if (showsAll) return true
    r.mark('paxos/prepare/below-lost-entry')
    return undefined
  }
  const outcome = voteOutcome(voters, gave, prepareQuorum(voters.length, r.options))
  // Others may have promised before its own disk did; without its own promise it cannot lead.
  if (outcome === 'won' && r.promises.has(r.id)) adopt(r)
}
