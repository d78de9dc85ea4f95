// A follower's snapshots: which one to fetch, and what it replaces. The driver moves their bytes.
import type { LogIndex, NodeId, SnapshotMeta } from '@quorate/core'
import type { RaftState } from '../state/state.ts'
import { hidesMissingCommands, keepsState, lacksCommands } from '../state/witness.ts'
import type { SnapshotOffer } from '../wire/messages.ts'
import { acknowledge, advanceCommit, forgetLost } from './append.ts'
import { refilling, resetElectionDeadline, upToDate } from './election-timer.ts'
import { FAILURES_MAX, refillInstalled, refillsFrom } from './refill.ts'

const INDEX_MAX = 2 ** 53 - 2 ** 32

/** Handles a snapshot offer of this term's leader. */
export function handleOffer(r: RaftState, from: NodeId, m: SnapshotOffer): void {
  const { index, epoch } = m.snapshot
  // No leader has an entry of a later term than its own, and indexes have a limit.
  if (epoch > m.term || index > INDEX_MAX) return
  const refills = refillsFrom(r, m.snapshot)
  if (index <= r.commitIndex) r.mark('raft/snapshot/already-there')
  else if (r.log.matches(index, epoch)) {
    // The log holds the snapshot's last entry, and so all that the snapshot contains.
    r.mark('raft/snapshot/log-suffices')
    r.commitIndex = index
  }
  if (index <= r.commitIndex) {
    // Also during a refill: the leader may send no entries until it knows that this log needs no snapshot.
    acknowledge(r, from, m.id, r.commitIndex)
    if (!refills) return
  }
  const { fetch } = r
  const same = fetch?.snapshot.id === m.snapshot.id
  // A current fetch is not replaced by a newer snapshot: if snapshots are taken faster than they
  // are transferred, none would ever arrive. The same holds for leaders without a quorum, which step
  // down before they repeat an offer: only the second offer of a later leader replaces it.
  if (!same && fetch && (fetch.term === r.term || fetch.declinedIn !== r.term)) {
    r.mark('raft/snapshot/fetch-goes-on')
    r.fetch = { ...fetch, declinedIn: r.term }
    return
  }
  r.fetch = { snapshot: m.snapshot, offerId: m.id, term: r.term }
  // A later leader becomes the donor of the running fetch: the earlier one may be lost.
  if (same && fetch.term === r.term) return
  r.out.fetchSnapshot = {
    snapshot: m.snapshot,
    from: [from, ...m.others.filter((id) => id !== r.id)],
  }
  r.event('fetch-snapshot', { index, from })
}

/**
 * The requested snapshot is in storage: records it as the group's, in one write with the truncation
 * of the log.
 */
export function snapshotFetched(r: RaftState, snapshot: SnapshotMeta): void {
  const { fetch } = r
  r.fetch = undefined
  const overtaken = snapshot.index <= r.commitIndex && !refillsFrom(r, snapshot)
  if (overtaken || r.role === 'leader') {
    r.mark('raft/snapshot/overtaken')
    return
  }
  install(r, snapshot)
  // A leader that has not offered it finds out by itself.
  if (r.leader !== undefined && fetch?.term === r.term) {
    acknowledge(r, r.leader, fetch.offerId, snapshot.index)
  }
}

function install(r: RaftState, snapshot: SnapshotMeta): void {
  const { index, epoch } = snapshot
  const keep = r.log.matches(index, epoch)
  // A state machine that keeps its state itself may be ahead of a log that was damaged.
  const restores = index > r.applying
  if (lacksCommands(r)) {
    r.lacksCommands = !restores || !keepsState(r, snapshot.membership)
    // It reports this only once it is durable.
    if (!r.lacksCommands && !r.isVoter) r.readmittedSeq = r.seq + 1
  }
  if (keep) {
    r.mark('raft/snapshot/keeps-suffix')
    r.log.compactTo(index)
    r.configs.compactTo(index)
  } else {
    // Later entries conflict with the snapshot or do not follow it; if they stayed in storage, they
    // would return after a crash as valid ones.
    if (r.commitIndex < r.log.lastIndex) r.out.truncateFrom = r.commitIndex + 1
    else r.out.truncateFrom = r.leftoverFrom
    r.leftoverFrom = undefined
    // As in `cutBack`: lost entries followed the one that conflicts.
    if (r.lostIndex > 0 && index <= r.log.lastIndex) forgetLost(r)
    r.log.restore(index, epoch)
    r.configs.restore(index, snapshot.membership)
  }
  r.out.snapshot = snapshot
  r.out.compactTo = index
  r.out.hardStateChanged = true
  r.snapshot = snapshot
  r.commitIndex = Math.max(r.commitIndex, index)
  if (restores) {
    r.out.install = snapshot
    r.applying = index
    r.applyReading = 0
    refillInstalled(r, index)
  }
  if (upToDate(r.log.lastIndex, r.log.lastEpoch, r.lostIndex, r.lostTerm)) {
    r.lostIndex = 0
    r.lostTerm = 0
  }
  resetElectionDeadline(r)
  r.event('install-snapshot', { index })
}

/** The driver could not fetch it; the next offer starts again. */
export function snapshotFetchFailed(r: RaftState, snapshot: SnapshotMeta): void {
  if (r.fetch?.snapshot.id === snapshot.id) r.fetch = undefined
  if (r.failedFetch.id !== snapshot.id) {
    r.failedFetch = { id: snapshot.id, index: snapshot.index, times: 0 }
  }
  r.failedFetch.times += 1
  if (r.failedFetch.times % FAILURES_MAX !== 0 || r.leader === undefined) return
  // Its bytes may be lost or damaged at all replicas that had it, which no core notices: requests a
  // later one from the leader. A state transfer repeats its request anyway.
  r.mark('raft/snapshot/another-wanted')
  if (!refilling(r)) r.out.send(r.leader, { type: 'refill', term: r.term, index: snapshot.index })
}

/** The driver has finished a snapshot of what is applied here: makes it the group's and compacts. */
export function snapshotTaken(r: RaftState, taken: SnapshotMeta, compactTo: LogIndex): void {
  const { index } = taken
  const epoch = r.log.epoch(index)
  // One at the same index replaces a snapshot that the driver cannot read.
  const newest = r.snapshot?.index ?? 0
  // A snapshot of a state that is being replaced is useless.
  if (epoch === undefined || index > r.applied || index < newest || refilling(r)) {
    r.mark('raft/snapshot/useless')
    return
  }
  // A state machine that keeps its own state may be ahead of what a repaired log is known to have committed. It is proof,
  // as at a start, and the next commit may depend on a peer that needs this snapshot.
  advanceCommit(r, index)
  if (hidesMissingCommands(r, index)) return r.mark('raft/snapshot/lacks-commands')
  // The members in force at that index follow from the log, not from the driver.
  const snapshot: SnapshotMeta = { ...taken, epoch, membership: r.configs.at(index).membership }
  r.snapshot = snapshot
  r.out.snapshot = snapshot
  const to = Math.min(compactTo, index)
  if (to >= r.log.firstIndex) {
    r.out.compactTo = to
    r.log.compactTo(to)
    r.configs.compactTo(to)
  }
}
