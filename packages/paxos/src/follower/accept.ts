// Phase 2b: an acceptor accepts entries from the leader of the promised ballot.
//
// An acceptor stores one accepted ballot for its whole log. Its first acceptance in a ballot
// therefore replaces everything that differs from the leader's log (`synchronize`; AcceptSync in
// Sequence Paxos). After that, entries are only appended (`acceptInOrder`).
import type { Entry, LogIndex, NodeId } from '@quorate/core'
import { defined } from '@quorate/core'
import { floorOfApplied, lostSuffix } from '../state/capability.ts'
import { append, follows, replaceSuffix, sendForEntries, wellFormed } from '../state/log.ts'
import type { PaxosState } from '../state/state.ts'
import type { Accept, Decide } from '../wire/messages.ts'
import { resetElectionTimer } from './election-timer.ts'
import { advanceDecided, learn } from './learn.ts'
import { follow, sendPromise } from './promise.ts'
import { stopPull } from './pull.ts'

/** Handles entries from the leader. */
export function handleAccept(r: PaxosState, from: NodeId, m: Accept): void {
  if (!wellFormed(m.entries, m.prev, m.ballot) || m.syncTo > m.prev + m.entries.length + 2 ** 32) {
    r.mark('paxos/accept/nonsense')
    return
  }
  if (!follow(r, from, m)) return
  resetElectionTimer(r)
  // The leader sends all that this log lacks, so further requests would only fetch copies.
  stopPull(r)
  if (r.accepted === m.ballot) acceptInOrder(r, from, m)
  else synchronize(r, from, m)
}

/**
 * Appends entries to a synchronized log, which is a prefix of the leader's log.
 *
 * An entry is accepted only after all earlier ones. A single index can then acknowledge the whole
 * log, and no later leader finds a gap.
 *
 * Example: b has slots 1 to 4 in 1a. The message with slot 5 is lost, and slot 6 arrives. b drops
 * slot 6 and reports a gap after slot 4, and a resends from slot 5.
 */
function acceptInOrder(r: PaxosState, from: NodeId, m: Accept): void {
  const { log } = r
  const { config } = r
  if (m.prev > log.lastIndex) {
    r.mark('paxos/accept/gap')
    // A replica that has lost entries may have acknowledged them before. Only a new promise makes
    // the leader resend acknowledged slots.
    if (r.hasLostState || lostSuffix(r) !== undefined) sendPromise(r, from, undefined)
    else acknowledge(r, from, config, true)
    return
  }
  const known = log.lastIndex - m.prev
  const fresh = known === 0 ? m.entries : m.entries.slice(known)
  if (!follows(r, fresh)) return r.mark('paxos/accept/not-of-this-log')
  if (fresh.length > 0) append(r, fresh)
  advanceDecided(r, Math.min(m.decided, log.lastIndex))
  acknowledge(r, from, config, false)
}

/**
 * Buffers a new leader's entries until they reach `syncTo`, the end of the log that the leader
 * adopted, and then accepts them together. A part of that log must never carry the new ballot: it
 * would outrank complete logs of older ballots.
 *
 * Example: a and b have accepted [x y] in 1a, so both entries are chosen. c is empty. a restarts,
 * wins 2a with c, and sends x and y in separate messages. Suppose that c accepted [x] in 2a, and a
 * failed. The quorum {b, c} would prefer [x] of 2a to [x y] of 1a, and lose y. So c keeps its old
 * accepted ballot until it has y too.
 */
function synchronize(r: PaxosState, from: NodeId, m: Accept): void {
  const { config } = r
  const { sync } = r
  const held = sync === undefined ? 0 : syncEnd(sync)
  // All messages of one ballot's leader are from one log: parts that overlap or adjoin can be
  // combined.
  const extend = sync !== undefined && m.prev <= held
  if (!extend && !matchesLeader(r, m)) return reportSyncGap(r, from)
  if (!extend) r.sync = { first: m.prev + 1, entries: [...m.entries] }
  else for (const entry of m.entries.slice(held - m.prev)) sync.entries.push(entry)
  learnDecidedPrefix(r, m.decided)
  if (r.config !== config) return
  const buffered = defined(r.sync, 'a repair under way')
  const reached = Math.max(syncEnd(buffered), r.decided, currentBallotEnd(r))
  if (reached < m.syncTo) return acknowledgePart(r, from, config, reached, false)
  r.sync = undefined
  // What is decided here is in the leader's log too, even where it has not sent as much yet.
  const entries = buffered.entries.filter(({ index }) => index > r.decided)
  if (!follows(r, entries)) return r.mark('paxos/accept/contradiction')
  finishSync(r, entries, reached)
  advanceDecided(r, Math.min(m.decided, r.log.lastIndex))
  acknowledge(r, from, config, false)
}

/**
 * Reports that an earlier part was lost or reordered. The buffer is kept: if every reordered
 * message discarded it, synchronization might never finish.
 */
function reportSyncGap(r: PaxosState, from: NodeId): void {
  r.mark('paxos/accept/repair-gap')
  const { sync } = r
  // Entries that only share an index with the leader's must not be acknowledged, and the leader
  // must resend entries that were acknowledged and lost. A new promise restarts the stream.
  if (sync === undefined || r.hasLostState || lostSuffix(r) !== undefined) {
    return sendPromise(r, from, undefined)
  }
  acknowledgePart(r, from, r.config, Math.max(syncEnd(sync), r.decided), true)
}

/**
 * Whether this log matches the leader's up to `m.prev`: that slot is decided, or holds the same
 * entry.
 */
function matchesLeader(r: PaxosState, m: Accept): boolean {
  return m.prev <= r.decided || r.log.matches(m.prev, m.prevEpoch)
}

function syncEnd(sync: NonNullable<PaxosState['sync']>): LogIndex {
  return sync.first + sync.entries.length - 1
}

/**
 * The end of this log if its last entry was created in the promised ballot; otherwise 0. Only the
 * leader creates such entries, so the log matches the leader's up to there.
 *
 * Example: c learns slots 5 and 6, created and decided in 2b, without synchronizing. c restarts
 * with a stored decided index of 4. An `accept` of 2b that ends at slot 4 must not truncate those
 * two decided entries.
 */
function currentBallotEnd(r: PaxosState): LogIndex {
  return r.log.lastEpoch === r.promised ? r.log.lastIndex : 0
}

/**
 * Writes the decided part of the buffer at once, without changing the accepted ballot. A backlog
 * can exceed both memory and the size limit of a write. This log matches the leader's before the
 * buffer, so the leader's decided index holds there too.
 */
function learnDecidedPrefix(r: PaxosState, decided: LogIndex): void {
  const { first, entries } = r.sync as NonNullable<PaxosState['sync']>
  advanceDecided(r, Math.min(decided, first - 1, r.log.lastIndex))
  const count = Math.min(decided, first + entries.length - 1) - first + 1
  // A stop-sign among the earlier entries may have ended the synchronization.
  if (count <= 0 || r.sync === undefined) return
  r.sync = { first: first + count, entries: entries.slice(count) }
  learn(r, entries.slice(0, count))
}

/** Stores the log and the ballot in one atomic write, so that a crash cannot separate them. */
function finishSync(r: PaxosState, entries: readonly Entry[], reached: LogIndex): void {
  replaceSuffix(r, entries, reached)
  r.accepted = r.promised
  r.floor = floorOfApplied(r)
  r.acceptedSeq = r.seq + 1
  r.out.hardStateChanged = true
  r.event('in-step', { index: r.log.lastIndex })
}

/** Requests the next part of a synchronization. The message counts towards no quorum. */
function acknowledgePart(
  r: PaxosState,
  to: NodeId,
  config: number,
  index: LogIndex,
  gap: boolean,
): void {
  const { hasLostState: blank, promised: ballot } = r
  sendForEntries(r, to, { type: 'accepted', config, ballot, index, gap, partial: true, blank })
}

/**
 * Acknowledges the log once it is durable.
 *
 * Example: a has x on disk in slot 1. If b acknowledged x from memory, a would decide x and respond
 * to the client. After a crash of b, the quorum {b, c} would have no trace of x.
 */
function acknowledge(r: PaxosState, to: NodeId, config: number, gap: boolean): void {
  r.out.sendAfterPersist(to, {
    type: 'accepted',
    config,
    ballot: r.promised,
    index: r.log.lastIndex,
    gap,
    partial: false,
    blank: r.hasLostState,
  })
}

/** Reports the end of this log to the leader, synchronized or not. */
export function reportLogEnd(r: PaxosState, to: NodeId): void {
  if (r.accepted === r.promised) acknowledge(r, to, r.config, false)
  else sendPromise(r, to, undefined)
}

/**
 * Advances the decided index, but only in a synchronized log: the message names a slot, not a
 * value.
 *
 * Example: a still holds x from 1a in slot 1, where 2b has chosen y. If a took "slot 1 is decided"
 * from b before synchronizing, a would apply x.
 */
export function handleDecide(r: PaxosState, from: NodeId, m: Decide): void {
  if (!follow(r, from, m)) return
  resetElectionTimer(r)
  if (r.accepted === m.ballot) advanceDecided(r, Math.min(m.decided, r.log.lastIndex))
}
