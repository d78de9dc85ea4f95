// Phase 1 at an acceptor: it promises a ballot, unless a larger one or a lease forbids it, and shows its
// log with that. Nothing is promised before it is durable.
import type { LogIndex, NodeId } from '@quorate/core'
import { missing } from '../state/capability.ts'
import { boundUntil, leaseGivenUp, releaseGrant } from '../state/lease.ts'
import type { PaxosState } from '../state/state.ts'
import type { Ballot } from '../wire/ballot.ts'
import { ownerOf } from '../wire/ballot.ts'
import type { Prepare } from '../wire/messages.ts'
import { becomeFollower } from './become-follower.ts'
import { becomeContent, wake } from './election-timer.ts'

/**
 * So many election timeouts a voter whose disk would keep candidates waiting leaves the election to the others: a leader that has
 * resigned for its disk, or a voter with an unanswered read for a candidate. After that its promise may be needed.
 */
export const ABSTAIN_TIMEOUTS = 5

/** Promises a ballot, unless a larger one or a leader's lease forbids it. */
export function handlePrepare(r: PaxosState, from: NodeId, m: Prepare): void {
  if (m.ballot < r.promised) return sendNack(r, from)
  if (r.now < r.abstainsUntil && m.ballot > r.promised) return
  if (m.ballot > r.promised && readsForCandidate(r)) return
  if (!mayFollow(r, from, m.ballot, leaseGivenUp(r, m))) return
  const isRepeated = m.ballot === r.promised
  if (isRepeated) r.mark('paxos/prepare/again')
  else promise(r, m.ballot)
  // The first answer may be on a slow line, where copies of its entries would hold up every election.
  sendPromise(r, from, isRepeated ? undefined : m)
}

/** Whether the owner of the promised ballot waits for an overdue read of this log. The next candidate would adopt it too, and wait. */
function readsForCandidate(r: PaxosState): boolean {
  const { heartbeatIntervalMs, electionTimeoutMs } = r.options
  return [...r.donations.values()].some(({ ballot, since }) => {
    const ms = r.now - since
    return (
      ballot === r.promised && ms > heartbeatIntervalMs && ms < ABSTAIN_TIMEOUTS * electionTimeoutMs
    )
  })
}

/**
 * Whether this replica can take part in a ballot of that owner, at least as large as the promised
 * one. Its promise is not enough: it may have been raised only by learning entries of larger
 * ballots, while another leader had a lease. If it accepted in a ballot, it was free to.
 */
function mayFollow(r: PaxosState, from: NodeId, ballot: Ballot, released: boolean): boolean {
  if (ownerOf(ballot, r.membership) !== from) return false
  if (ballot === r.accepted || released || r.now >= boundUntil(r, from)) return true
  r.mark('paxos/prepare/shielded')
  return false
}

/** Promises a larger ballot, and gives its owner the time to lead. */
function promise(r: PaxosState, ballot: Ballot): void {
  if (r.role !== 'follower') r.mark('paxos/prepare/preempted')
  if (r.avoidsLeading) r.timeouts += 1
  becomeFollower(r, ballot, undefined)
  releaseGrant(r)
  becomeContent(r)
}

/**
 * Sends the owner of the promised ballot the state of this log, with entries that the owner seems
 * to lack.
 */
export function sendPromise(r: PaxosState, to: NodeId, m: Prepare | undefined): void {
  const { log } = r
  const first = m === undefined ? 0 : lackingFrom(r, m)
  const atHand = first >= log.windowFirst && first <= log.lastIndex && first > 0
  r.out.sendAfterPersist(to, {
    type: 'promise',
    config: r.config,
    ballot: r.promised,
    accepted: r.accepted,
    length: log.lastIndex,
    decided: r.decided,
    blank: r.amnesiac,
    floor: missing(r),
    prev: atHand ? first - 1 : 0,
    entries: atHand ? log.slice(first, log.lastIndex, r.limits.messageBytesMax) : [],
  })
}

function lackingFrom(r: PaxosState, m: Prepare): LogIndex {
  if (r.accepted > m.accepted || r.decided > m.decided) return m.decided + 1
  return r.accepted === m.accepted && r.log.lastIndex > m.length ? m.length + 1 : 0
}

/** A larger ballot has been promised: reports it. */
function sendNack(r: PaxosState, to: NodeId): void {
  r.out.send(to, { type: 'nack', config: r.config, ballot: r.promised })
}

/**
 * Whether a message comes from the leader of the promised ballot, which is then followed. If the
 * leader's `prepare` was lost, its ballot is promised now, and the answer is the same as to a
 * `prepare`.
 */
export function follow(r: PaxosState, from: NodeId, m: { readonly ballot: number }): boolean {
  if (m.ballot < r.promised) {
    sendNack(r, from)
    return false
  }
  if (!mayFollow(r, from, m.ballot, false)) return false
  if (m.ballot > r.promised) {
    r.mark('paxos/accept/prepare-lost')
    promise(r, m.ballot)
    sendPromise(r, from, undefined)
    return false
  }
  if (r.leader === undefined) becomeFollower(r, r.promised, from)
  if (r.hibernating) wake(r)
  // Only here: a candidate that is promised its ballots may try in vain again and again.
  r.timeouts = 0
  // A leader does not lack a leader.
  if (r.leaderlessAt.size > 0) r.leaderlessAt.delete(from)
  return true
}
