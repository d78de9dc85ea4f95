// State transfer (`refill`): a replica whose state machine may be damaged replaces it with a peer's
// snapshot. Its log and promises are intact, so the replica remains an acceptor.
//
// Example: c has applied slot 20 when the transfer begins. c stops applying, but accepts slots 21
// to 30. It installs a's snapshot of slot 25, and applies slots 26 to 30 from its own log. The
// snapshot must be later than slot 20, because the applied index only moves forward.
import type { CallId, LogIndex, NodeId, SnapshotMeta } from '@quorate/core'
import { membersOf } from '@quorate/core'
import { leaderFound } from '@quorate/core/internal'
import { becomeFollower } from '../../follower/become-follower.ts'
import { scheduleElectionTimer } from '../../follower/election-timer.ts'
import type { PendingRefill } from '../../state/pending.ts'
import type { PaxosState } from '../../state/state.ts'
import { wakeFollower } from '../hibernation.ts'

// How many election timeouts without a leader end the wait.
const LEADERLESS_TIMEOUTS_MAX = 10

/** After this many failures to fetch one snapshot a later one is requested. */
export const FAILURES_MAX = 3

/**
 * Starts a state transfer. From now on nothing is applied; otherwise each snapshot of a busy group
 * would be older than the state here. The replica neither leads nor offers snapshots with such a
 * state.
 */
export function requestSnapshot(r: PaxosState, id: CallId): void {
  if (r.role === 'leader') {
    r.out.reject(id, 'CONFLICT', 'a leader transfers its leadership before it is refilled', r.id)
    return
  }
  if (r.refill !== undefined) {
    r.out.reject(id, 'CONFLICT', 'the replica is being refilled already', r.leader)
    return
  }
  // Entries that are being read back to be applied are not applied any more.
  r.applyReading = 0
  r.refill = {
    id,
    after: r.applying,
    deadline: refillDeadline(r),
    askAt: r.now,
    asked: 0,
    installed: 0,
  }
  if (r.role === 'preparing') becomeFollower(r, r.promised, undefined)
  else scheduleElectionTimer(r)
  tickRefill(r)
}

/**
 * Repeats the request while no snapshot is being fetched: to the leader or, without one, to one
 * member after the other.
 */
export function tickRefill(r: PaxosState): void {
  const { refill } = r
  if (refill === undefined || r.now < refill.askAt) return
  refill.askAt = r.now + 3 * r.options.heartbeatIntervalMs
  // The leader may have died while the group hibernated.
  if (r.fetch === undefined) wakeFollower(r)
  const leader = r.now < r.leaderAliveUntil ? r.leader : undefined
  // Also during a fetch, which may fail in the middle of an election.
  if (leader !== undefined) refill.deadline = refillDeadline(r)
  if (r.fetch !== undefined) return
  if (r.now >= refill.deadline) {
    r.mark('paxos/refill/gave-up')
    r.refill = undefined
    // Reads that ask a quorum may have waited for the snapshot alone.
    r.inspectedFrom = 0
    scheduleElectionTimer(r)
    r.out.reject(refill.id, 'UNAVAILABLE', 'no replica to be refilled from', undefined)
    return
  }
  const to = leader ?? nextDonor(r, refill)
  if (to === undefined) return
  const index = replacedUpTo(r, refill)
  r.out.send(to, { type: 'refill', config: r.config, ballot: r.promised, index })
}

/** Only a snapshot after this entry is useful, and not one that could not be fetched. */
function replacedUpTo({ failedFetch }: PaxosState, refill: PendingRefill): LogIndex {
  return Math.max(refill.after, failedFetch.times < FAILURES_MAX ? 0 : failedFetch.index)
}

function refillDeadline(r: PaxosState): number {
  return r.now + LEADERLESS_TIMEOUTS_MAX * r.options.electionTimeoutMs
}

function nextDonor(r: PaxosState, refill: PendingRefill): NodeId | undefined {
  const donors = membersOf(r.membership).filter((id) => id !== r.id)
  refill.asked += 1
  return donors[refill.asked % Math.max(1, donors.length)]
}

/**
 * Whether a snapshot can replace what is applied here. One within what is decided is joined to the
 * log: entries after it stay accepted, and are applied again from there.
 */
export function refillsFrom(r: PaxosState, { index, epoch }: SnapshotMeta): boolean {
  const { refill } = r
  if (refill === undefined || !r.refilling || index <= replacedUpTo(r, refill)) return false
  return index > r.decided || r.log.matches(index, epoch)
}

/**
 * The index that must be applied before a read, so that the damaged state serves none. Callers wait
 * until that index is decided: if the state transfer fails, an idle group may never have the entry.
 */
export function readableFrom(r: PaxosState, index: LogIndex): LogIndex {
  const { refill } = r
  if (refill === undefined) return index
  // The snapshot will be later than all entries that were delivered.
  return Math.max(index, r.refilling ? r.applying + 1 : refill.installed)
}

/** A snapshot has been installed, for this or for another reason. */
export function refillInstalled(r: PaxosState, index: LogIndex): void {
  const { refill } = r
  if (refill === undefined || !r.refilling) return
  refill.installed = index
  scheduleElectionTimer(r)
}

/** Completes the call once the state machine has been restored from the snapshot. */
export function refilled(r: PaxosState): void {
  const { refill } = r
  if (refill === undefined || refill.installed === 0 || r.applied < refill.installed) return
  r.mark('paxos/refill/done')
  r.refill = undefined
  r.out.complete(refill.id)
}

/**
 * Whether the entry for which a read would wait is decided. If not, the read is sent to the leader
 * until it is.
 */
export function mayPass(r: PaxosState, index: LogIndex): boolean {
  return readableFrom(r, index) <= Math.max(index, r.decided)
}

/**
 * Repeats forwarded reads at once if this step has decided the entry that a state transfer waits
 * for: their responses may have been dropped.
 *
 * @param before - the decided index before the step
 */
export function repeatReadsOfRefill(r: PaxosState, before: LogIndex): void {
  const { refill } = r
  if (refill === undefined || before > refill.after || r.decided <= refill.after) return
  leaderFound(r)
}
