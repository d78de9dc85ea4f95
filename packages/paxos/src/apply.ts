// Decided entries are handed to the state machine, in order and within limits.
import type { Entry, LogIndex } from '@quorate/core'
import { deliverRead, deliverUpTo, noteApplied } from '@quorate/core/algorithm'
import { refilled } from './follower/refill.ts'
import type { PaxosState } from './state/state.ts'

/**
 * Delivers decided entries, unless a state transfer is pending. The promise that came with them
 * must be durable first: a state machine that stores its own state could otherwise contain entries
 * of a ballot, and its replica, after a crash, take part in a smaller one.
 */
export function deliver(r: PaxosState): void {
  if (r.applyReading === 0) r.applyReadingSince = r.now
  if (!r.refilling && r.durableSeq >= r.promiseSeq) deliverUpTo(r, r.decided)
}

/** Delivers old entries that were read back. */
export function entriesReadToApply(r: PaxosState, entries: readonly Entry[] | undefined): void {
  if (!deliverRead(r, entries)) r.mark('paxos/apply/read-useless')
}

/** Entries up to `index` are applied. */
export function handleApplied(r: PaxosState, index: LogIndex): void {
  noteApplied(r, index)
  refilled(r)
}
