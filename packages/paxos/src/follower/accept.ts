// Phase 2 at an acceptor: first one write makes its log that of the leader, then entries follow in
// order. Only durable entries are acknowledged, and entries of a smaller ballot than the promised
// one are refused.
import type { Entry, LogIndex, NodeId } from '@quorate/core'
import { defined } from '@quorate/core'
import { lostOfApplied, missing } from '../state/capability.ts'
import { append, follows, replaceSuffix, sendForEntries, wellFormed } from '../state/log.ts'
import type { PaxosState } from '../state/state.ts'
import type { Accept, Decide } from '../wire/messages.ts'
import { becomeContent } from './election-timer.ts'
import { advanceDecided, learn } from './learn.ts'
import { follow, sendPromise } from './promise.ts'

/** Handles entries from the leader. */
export function handleAccept(r: PaxosState, from: NodeId, m: Accept): void {
  if (!wellFormed(m.entries, m.prev, m.ballot) || m.syncTo > m.prev + m.entries.length + 2 ** 32) {
    r.mark('paxos/accept/nonsense')
    return
  }
  if (!follow(r, from, m)) return
  becomeContent(r)
  if (r.accepted === m.ballot) takeInStep(r, from, m)
  else takeRepair(r, from, m)
}

/**
 * Synchronised: the log is a prefix of the leader's, so entries either follow it or are known
 * already.
 */
function takeInStep(r: PaxosState, from: NodeId, m: Accept): void {
  const { log } = r
  const { config } = r
  if (m.prev > log.lastIndex) {
    r.mark('paxos/accept/gap')
    // It may have acknowledged the missing entries, and lost them: the leader must not continue
    // after them.
    if (r.amnesiac || missing(r) !== undefined) sendPromise(r, from, undefined)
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
 * Not synchronised: entries are collected until they reach the end of the log that the leader
 * adopted. If they were accepted earlier, under its ballot, a shorter log would hide entries that
 * this one still proves.
 */
function takeRepair(r: PaxosState, from: NodeId, m: Accept): void {
  const { config } = r
  const { repair } = r
  const held = repair === undefined ? 0 : repairEnd(repair)
  // All messages of one ballot's leader are from one log: parts that overlap or adjoin can be
  // combined.
  const extend = repair !== undefined && m.prev <= held
  if (!extend && !meets(r, m)) return repairLacks(r, from)
  if (!extend) r.repair = { first: m.prev + 1, entries: [...m.entries] }
  else for (const entry of m.entries.slice(held - m.prev)) repair.entries.push(entry)
  takeDecided(r, m.decided)
  if (r.config !== config) return
  const whole = defined(r.repair, 'a repair under way')
  const reached = Math.max(repairEnd(whole), r.decided, ownEnd(r))
  if (reached < m.syncTo) return acknowledgePart(r, from, config, reached, false)
  r.repair = undefined
  // What is decided here is in the leader's log too, even where it has not sent as much yet.
  const entries = whole.entries.filter(({ index }) => index > r.decided)
  if (!follows(r, entries)) return r.mark('paxos/accept/contradiction')
  comeIntoStep(r, entries, reached)
  advanceDecided(r, Math.min(m.decided, r.log.lastIndex))
  acknowledge(r, from, config, false)
}

/**
 * The previous message was lost or overtaken. The collected entries stay: if each overtaken message
 * discarded them, the repair would never end.
 */
function repairLacks(r: PaxosState, from: NodeId): void {
  r.mark('paxos/accept/repair-gap')
  const { repair } = r
  // Entries that only have the same index must not be taken for the leader's, and the leader must
  // not continue after entries that were acknowledged and lost: it requests the state of this log
  // again.
  if (repair === undefined || r.amnesiac || missing(r) !== undefined) {
    return sendPromise(r, from, undefined)
  }
  acknowledgePart(r, from, r.config, Math.max(repairEnd(repair), r.decided), true)
}

/** Whether this log is the leader's up to where a message begins: where both hold one entry, or it is decided. */
function meets(r: PaxosState, m: Accept): boolean {
  return m.prev <= r.decided || r.log.matches(m.prev, m.prevEpoch)
}

function repairEnd(repair: NonNullable<PaxosState['repair']>): LogIndex {
  return repair.first + repair.entries.length - 1
}

/**
 * How far this log already matches the leader's, as its last entry shows: only the leader makes
 * entries of this ballot. They were learned as decided, and a restart lost that information; if
 * they were truncated as those of a losing ballot, decided entries would leave a disk.
 */
function ownEnd(r: PaxosState): LogIndex {
  return r.log.lastEpoch === r.promised ? r.log.lastIndex : 0
}

/**
 * Decided entries of a current repair are written at once: memory and the size of a write are limited, and the backlog is not.
 * Before its first entry this log is the leader's, so the leader's decided index holds there too.
 */
function takeDecided(r: PaxosState, decided: LogIndex): void {
  const { first, entries } = r.repair as NonNullable<PaxosState['repair']>
  advanceDecided(r, Math.min(decided, first - 1, r.log.lastIndex))
  const count = Math.min(decided, first + entries.length - 1) - first + 1
  // A stop-sign among the earlier entries has ended the repair.
  if (count <= 0 || r.repair === undefined) return
  r.repair = { first: first + count, entries: entries.slice(count) }
  learn(r, entries.slice(0, count))
}

/** One write has the log and the ballot: separately they would claim entries that are missing. */
function comeIntoStep(r: PaxosState, entries: readonly Entry[], reached: LogIndex): void {
  replaceSuffix(r, entries, reached)
  r.accepted = r.promised
  r.floor = lostOfApplied(r)
  r.acceptedSeq = r.seq + 1
  r.out.hardStateChanged = true
  r.event('in-step', { index: r.log.lastIndex })
}

/** Requests the next part of a repair; this acknowledges no entry. */
function acknowledgePart(
  r: PaxosState,
  to: NodeId,
  config: number,
  index: LogIndex,
  gap: boolean,
): void {
  const { amnesiac: blank, promised: ballot } = r
  sendForEntries(r, to, { type: 'accepted', config, ballot, index, gap, partial: true, blank })
}

function acknowledge(r: PaxosState, to: NodeId, config: number, gap: boolean): void {
  r.out.sendAfterPersist(to, {
    type: 'accepted',
    config,
    ballot: r.promised,
    index: r.log.lastIndex,
    gap,
    partial: false,
    blank: r.amnesiac,
  })
}

/** Reports the end of this log to the leader, synchronised or not. */
export function report(r: PaxosState, to: NodeId): void {
  if (r.accepted === r.promised) acknowledge(r, to, r.config, false)
  else sendPromise(r, to, undefined)
}

/** Handles a new decided index, if this log is known to match the leader's. */
export function handleDecide(r: PaxosState, from: NodeId, m: Decide): void {
  if (!follow(r, from, m)) return
  becomeContent(r)
  if (r.accepted === m.ballot) advanceDecided(r, Math.min(m.decided, r.log.lastIndex))
}
