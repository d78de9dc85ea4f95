// State transfer: a replica whose applied state may be damaged requests a snapshot that replaces
// it. Its log and its votes are valid, so it still counts; it only does not use or change
// that state before the snapshot is installed.
import type { CallId, LogIndex, SnapshotMeta } from '@quorate/core'
import { sameMembers } from '@quorate/core'
import type { PendingRefill, RaftState } from '../state/state.ts'
import { lacksCommands, needsSnapshot } from '../state/witness.ts'
import { becomeFollower } from './become-follower.ts'
import { refilling, resetElectionDeadline, retryMs, wakeFollower } from './election-timer.ts'

// After this many election timeouts without a leader the call fails.
const PATIENCE = 10

// After this many failures to fetch one snapshot another one is requested.
export const FAILURES_MAX = 3

/**
 * Starts a state transfer. From now on nothing is applied; otherwise each snapshot of a busy group
 * would be older than the state here when it arrives. The replica does not lead with such a state.
 */
export function requestSnapshot(r: RaftState, id: CallId): void {
  if (r.role === 'leader') {
    r.out.reject(id, 'CONFLICT', 'a leader transfers its leadership before it is refilled', r.id)
  } else if (r.membership.witnesses.includes(r.id)) {
    r.out.reject(id, 'NOT_SUPPORTED', 'a witness keeps no state', r.leader)
  } else if (r.refill !== undefined) {
    r.out.reject(id, 'CONFLICT', 'the replica is being refilled already', r.leader)
  } else {
    beginRefill(r, id)
  }
}

/** Stops applying entries, and requests a snapshot. */
export function beginRefill(r: RaftState, id: CallId | undefined): void {
  // What is being read back to be applied is not applied any more.
  r.applyReading = 0
  r.refill = { id, since: r.now, askAt: r.now, installed: 0, reads: [] }
  if (r.role === 'follower') resetElectionDeadline(r)
  else becomeFollower(r, r.term, undefined)
  tickRefill(r)
}

/**
 * Repeats the request to the current leader until a snapshot is being fetched, and waits if there
 * is no leader.
 */
export function tickRefill(r: RaftState): void {
  const { refill } = r
  if (refill === undefined || r.now < refillWakeAt(r)) return
  if (refill.id === undefined && !needsSnapshot(r)) {
    // It has become a witness again, or left the group.
    r.mark('raft/refill/not-needed')
    endRefill(r, refill)
    return
  }
  const heardAt = Math.max(refill.since, r.heardAt)
  if (refill.id !== undefined && r.now >= heardAt + PATIENCE * r.options.electionTimeoutMs) {
    r.mark('raft/refill/gave-up')
    endRefill(r, refill)
    r.out.reject(refill.id, 'UNAVAILABLE', 'no leader to be refilled from', undefined)
    return
  }
  refill.askAt = r.now + retryMs(r)
  if (r.leader === undefined) return
  // It may have died while the group slept.
  wakeFollower(r)
  r.out.send(r.leader, { type: 'refill', term: r.term, index: replacedUpTo(r) })
}

/** The time of its next tick. */
export function refillWakeAt(r: RaftState): number {
  return refilling(r) && r.fetch === undefined ? (r.refill?.askAt ?? 0) : Number.POSITIVE_INFINITY
}

/**
 * Whether a snapshot may replace what is applied here although the log may reach beyond it. The log
 * holds its last entry then, and keeps what follows: others count on what this replica acknowledged.
 */
export function refillsFrom(r: RaftState, { index, epoch }: SnapshotMeta): boolean {
  if (!refilling(r) || index <= replacedUpTo(r)) return false
  return index > r.commitIndex || r.log.matches(index, epoch)
}

/** Only a snapshot that contains a later entry than this one is of use. */
function replacedUpTo(r: RaftState): LogIndex {
  // What follows the last change of members was sent with its commands, what is before it perhaps not.
  const whole = lacksCommands(r) ? lastChange(r) : 0
  return Math.max(r.applying, whole, unfetchableUpTo(r))
}

/** The first entry with the current members. Each new leader repeats them for a replica that waits to be restored. */
function lastChange({ configs, membership }: RaftState): LogIndex {
  let index = configs.lastIndex
  while (index > configs.firstIndex) {
    const before = configs.at(index - 1)
    if (!sameMembers(before.membership, membership)) break
    index = before.index
  }
  return index
}

/** Holds a confirmed read until the refill ends: a state that is to be replaced answers none. */
export function holdRead(r: RaftState, refill: PendingRefill, id: CallId, index: LogIndex): void {
  refill.reads.push({ id, index })
  // The core does not learn of callers that stop waiting; that of the oldest read is the most likely.
  const oldest = refill.reads.length > r.limits.pendingCallsMax ? refill.reads.shift() : undefined
  if (oldest) r.out.reject(oldest.id, 'LIMIT_EXCEEDED', 'too many reads wait', r.leader)
}

/** Every end of a refill, with or without a snapshot. */
function endRefill(r: RaftState, { reads, installed }: PendingRefill): void {
  r.refill = undefined
  resetElectionDeadline(r)
  for (const { id, index } of reads) r.out.read(id, Math.max(index, installed))
}

/** A snapshot is being installed, for this or another reason. */
export function refillInstalled(r: RaftState, index: LogIndex): void {
  if (r.refill !== undefined) r.refill.installed = index
}

/** Entries up to `index` are applied: the refill is complete once the snapshot is among them. */
export function refilled(r: RaftState, index: LogIndex): void {
  const { refill } = r
  if (refill === undefined || refill.installed === 0 || index < refill.installed) return
  r.mark('raft/refill/done')
  endRefill(r, refill)
  if (refill.id !== undefined) r.out.complete(refill.id)
}

/** Up to here no snapshot is of use, because the latest offered cannot be fetched. */
function unfetchableUpTo(r: RaftState): LogIndex {
  return r.failedFetch.times < FAILURES_MAX ? 0 : r.failedFetch.index
}
