// Decided entries are handed to the state machine, in order and within limits.
import type { Entry, LogIndex } from '@quorate/core'
import { deliverRead, deliverUpTo, noteApplied } from '@quorate/core/internal'
import { refilled } from './extensions/state-transfer/receiver.ts'
import type { PaxosState } from './state/state.ts'

/**
 * Delivers decided entries to the state machine, unless a state transfer is pending.
 *
 * The promise that came with the entries must be durable first. Example: c has stored the promise
 * 1a, and learns slot 5, decided in 2b. If a durable state machine applied slot 5 and c crashed
 * before storing 2b, c would take part in 1a again with the results of 2b (see `raisePromise`).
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
  refilled(r) // State transfer: not in plain Paxos.
}
