// Snapshots and log compaction (Raft, section 7). A snapshot replaces a committed prefix of the
// log. It records the last index and term, for log matching, and the membership at that index.
//
// A follower that needs compacted entries gets a snapshot instead. Unlike the paper's
// InstallSnapshot, the leader's message is only an offer, and the follower's driver fetches the
// data.
//
// Example: A offers a snapshot at index 100, term 3.
//
// - B's log ends at 40. B fetches the snapshot, discards its log and acknowledges index 100.
// - B has entry 100 with term 2. That entry and all later ones conflict with a committed entry, so
//   B again fetches the snapshot and discards its log.
// - B has entry 100 with term 3, and its log ends at 105: the offer was delayed. B only advances
//   its commit index. It must keep entries 101 to 105, because A may have counted them for a
//   commit.
import type { LogIndex, NodeId, SnapshotMeta } from '@quorate/core'
import { clearLostEntries } from '../extensions/damaged-log.ts'
import { FAILURES_MAX, refillInstalled, refillsFrom } from '../extensions/state-transfer.ts'
import { hidesMissingCommands, noteCommandsRestored } from '../extensions/witness.ts'
import type { RaftState } from '../state/state.ts'
import type { SnapshotOffer } from '../wire/messages.ts'
import { acknowledge, advanceCommit } from './append.ts'
import { refilling, resetElectionDeadline, upToDate } from './election-timer.ts'

const INDEX_MAX = 2 ** 53 - 2 ** 32

/** Handles a snapshot offer of this term's leader. */
export function handleOffer(r: RaftState, from: NodeId, m: SnapshotOffer): void {
  const { index, epoch } = m.snapshot
  // No leader has an entry of a later term than its own, and indexes have a limit.
  if (epoch > m.term || index > INDEX_MAX) return
  const refills = refillsFrom(r, m.snapshot) // State transfer: false in plain Raft.
  if (index <= r.commitIndex) r.mark('raft/snapshot/already-there')
  else if (r.log.matches(index, epoch)) {
    // The log holds the snapshot's last entry, and so all that the snapshot contains.
    r.mark('raft/snapshot/log-suffices')
    r.commitIndex = index
  }
  if (index <= r.commitIndex) {
    // Also during a refill: the leader may send no entries until it knows that this log needs no
    // snapshot.
    acknowledge(r, from, m.id, r.commitIndex)
    if (!refills) return
  }
  const { fetch } = r
  const same = fetch?.snapshot.id === m.snapshot.id
  // A current fetch is not replaced by a newer snapshot: if snapshots are taken faster than they
  // are transferred, none would ever arrive. The same holds for leaders without a quorum, which
  // step down before they repeat an offer: only the second offer of a later leader replaces it.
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
  // State transfer: `refillsFrom` is false in plain Raft.
  const overtaken = snapshot.index <= r.commitIndex && !refillsFrom(r, snapshot)
  if (overtaken || r.role === 'leader') {
    r.mark('raft/snapshot/overtaken')
    return
  }
  install(r, snapshot)
  // A leader that did not offer this snapshot learns the new position from a later response.
  if (r.leader !== undefined && fetch?.term === r.term) {
    acknowledge(r, r.leader, fetch.offerId, snapshot.index)
  }
}

/**
 * Replaces the log up to the snapshot. Later entries stay only if the snapshot's last entry
 * matches.
 */
function install(r: RaftState, snapshot: SnapshotMeta): void {
  const { index, epoch } = snapshot
  const keep = r.log.matches(index, epoch)
  // A state machine that keeps its state itself may be ahead of a log that was damaged.
  const restores = index > r.applying
  noteCommandsRestored(r, snapshot, restores) // Witnesses: not in plain Raft.
  if (keep) {
    r.mark('raft/snapshot/keeps-suffix')
    r.log.compactTo(index)
    r.configs.compactTo(index)
  } else {
    // Later entries conflict with the snapshot or do not follow it; if they stayed in storage, they
    // would return after a crash as valid ones.
    if (r.commitIndex < r.log.lastIndex) r.out.truncateFrom = r.commitIndex + 1
    else r.out.truncateFrom = r.unreadableFrom
    r.unreadableFrom = undefined
    // Damaged logs: not in plain Raft. As in `truncateConflict`, the lost entries are void too.
    if (r.lostIndex > 0 && index <= r.log.lastIndex) clearLostEntries(r)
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
    refillInstalled(r, index) // State transfer: not in plain Raft.
  }
  // Damaged logs: not in plain Raft.
  if (upToDate(r.log.lastIndex, r.log.lastEpoch, r.lostIndex, r.lostTerm)) {
    r.lostIndex = 0
    r.lostTerm = 0
  }
  resetElectionDeadline(r)
  r.event('install-snapshot', { index })
}

/** Records a failed fetch. The next offer starts another attempt. */
export function snapshotFetchFailed(r: RaftState, snapshot: SnapshotMeta): void {
  if (r.fetch?.snapshot.id === snapshot.id) r.fetch = undefined
  if (r.failedFetch.id !== snapshot.id) {
    r.failedFetch = { id: snapshot.id, index: snapshot.index, times: 0 }
  }
  // State transfer: plain Raft ends here, and waits for the next offer.
  r.failedFetch.times += 1
  if (r.failedFetch.times % FAILURES_MAX !== 0 || r.leader === undefined) return
  // Its bytes may be lost or damaged at all replicas that had it, which no core notices: requests a
  // later one from the leader. A state transfer repeats its request anyway.
  r.mark('raft/snapshot/another-wanted')
  if (!refilling(r)) r.out.send(r.leader, { type: 'refill', term: r.term, index: snapshot.index })
}

/** Records a snapshot of the local state machine, and compacts the log. */
export function snapshotTaken(r: RaftState, taken: SnapshotMeta, compactTo: LogIndex): void {
  const { index } = taken
  const epoch = r.log.epoch(index)
  // A snapshot at the same index replaces one that the driver cannot read.
  const newest = r.snapshot?.index ?? 0
  // A snapshot of a state that is being replaced (never in plain Raft) is useless.
  if (epoch === undefined || index > r.applied || index < newest || refilling(r)) {
    r.mark('raft/snapshot/useless')
    return
  }
  // A durable state machine may be ahead of the commit index of a repaired log. Applied entries are
  // committed, and the next commit may depend on a peer that needs this snapshot.
  advanceCommit(r, index)
  // Witnesses: never in plain Raft.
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
