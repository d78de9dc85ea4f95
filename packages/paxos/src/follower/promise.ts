// Phase 1b: an acceptor promises to accept nothing in a lower ballot, and reports its log.
//
// The proposer builds on the reported logs, so no lower ballot may add to them afterwards.
//
// Example: a leads 1a and proposes x for slot 1, but its messages are delayed. b prepares 2b, and b
// and c promise with empty logs, so b is free to propose y for slot 1. Now x reaches c. If c
// accepted x, {a, c} would choose x, and {b, c} would then choose y for the same slot. Because of
// its promise, c responds to a with `nack`.
import type { LogIndex, NodeId } from '@quorate/core'
import { noteLeaderAlive } from '@quorate/core/internal'
import { resumeFollowing } from '../extensions/hibernation.ts'
import { isLeaseReleased, leasePermits, releaseGrant } from '../extensions/leases.ts'
import { abstainsFrom } from '../extensions/stalled-disk.ts'
import { lostSuffix } from '../state/capability.ts'
import type { PaxosState } from '../state/state.ts'
import type { Ballot } from '../wire/ballot.ts'
import { ownerOf } from '../wire/ballot.ts'
import type { Prepare } from '../wire/messages.ts'
import { becomeFollower } from './become-follower.ts'
import { resetElectionTimer } from './election-timer.ts'

/**
 * Promises a ballot, unless a higher ballot has been promised. Two extensions may also ignore the
 * request: stalled disks and leases. That is always safe, because it looks like a lost message.
 */
export function handlePrepare(r: PaxosState, from: NodeId, m: Prepare): void {
  if (m.ballot < r.promised) return sendNack(r, from)
  if (abstainsFrom(r, m.ballot)) return // Stalled disks: never in plain Paxos.
  // Leases: plain Paxos checks only that the sender owns the ballot.
  if (!mayFollow(r, from, m.ballot, isLeaseReleased(r, m))) return
  const isRepeated = m.ballot === r.promised
  if (isRepeated) r.mark('paxos/prepare/again')
  else promise(r, m.ballot)
  // A repeated promise carries no entries: on a slow link, the copies would delay every election.
  sendPromise(r, from, isRepeated ? undefined : m)
}

/** Whether the sender owns the ballot, and no lease keeps this replica out of the ballot. */
function mayFollow(r: PaxosState, from: NodeId, ballot: Ballot, released: boolean): boolean {
  if (ownerOf(ballot, r.membership) !== from) return false
  return leasePermits(r, from, ballot, released) // Leases: true in plain Paxos.
}

/** Promises a higher ballot, and gives its owner the time to lead. */
function promise(r: PaxosState, ballot: Ballot): void {
  if (r.role !== 'follower') r.mark('paxos/prepare/preempted')
  if (r.avoidsLeading) r.timeouts += 1
  becomeFollower(r, ballot, undefined)
  releaseGrant(r) // Leases: not in plain Paxos.
  resetElectionTimer(r)
}

/**
 * Sends the promise once it is durable, with the entries that the proposer seems to lack.
 *
 * Example: c promises 2b, and crashes before the write completes. After the restart c knows only
 * 1a, and accepts x from a. Had the promise been sent already, b would lead on a report of c's log
 * that is no longer true. See test/testdata/durability.txt.
 *
 * @param m The request; `undefined` to send no entries.
 */
export function sendPromise(r: PaxosState, to: NodeId, m: Prepare | undefined): void {
  const { log } = r
  const first = m === undefined ? 0 : lackingFrom(r, m)
  const isInMemory = first >= log.windowFirst && first <= log.lastIndex && first > 0
  r.out.sendAfterPersist(to, {
    type: 'promise',
    config: r.config,
    ballot: r.promised,
    accepted: r.accepted,
    length: log.lastIndex,
    decided: r.decided,
    blank: r.hasLostState,
    floor: lostSuffix(r),
    prev: isInMemory ? first - 1 : 0,
    entries: isInMemory ? log.slice(first, log.lastIndex, r.limits.messageBytesMax) : [],
  })
}

/** The first slot that the proposer may need from this log; 0 if it needs none. */
function lackingFrom(r: PaxosState, m: Prepare): LogIndex {
  if (r.accepted > m.accepted || r.decided > m.decided) return m.decided + 1
  return r.accepted === m.accepted && r.log.lastIndex > m.length ? m.length + 1 : 0
}

/** Rejects a message, and tells its sender which higher ballot has been promised. */
function sendNack(r: PaxosState, to: NodeId): void {
  r.out.send(to, { type: 'nack', config: r.config, ballot: r.promised })
}

/**
 * Checks a leader's message against the promise, and follows the sender if the ballots are equal.
 *
 * A higher ballot means that this acceptor has missed the `prepare`. The message then takes the
 * place of the `prepare`, because the leader needs a report of this log to know where to begin.
 *
 * @returns Whether the caller may process the message.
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
  if (r.hibernating) resumeFollowing(r) // Hibernation: not in plain Paxos.
  noteLeaderAlive(r) // Fast failover: not in plain Paxos.
  // Reset by a leader, not by a promise: a candidate may collect promises and fail repeatedly.
  r.timeouts = 0
  // The sender's earlier report that it has no leader is obsolete.
  if (r.leaderlessAt.size > 0) r.leaderlessAt.delete(from)
  return true
}
