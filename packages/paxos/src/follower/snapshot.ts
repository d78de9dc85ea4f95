// Snapshots replace a prefix of the log. The driver creates and transfers their bytes, and the core
// records only their metadata.
//
// A snapshot covers only decided slots, so it is valid from any replica and in any ballot.
// Compaction hides nothing from phase 1: a promise still reports the log's full length, and a
// proposer that lacks the compacted slots must fetch the snapshot before it leads.
import type { NodeId, SnapshotMeta } from '@quorate/core'
import { activateConfig } from '../activate.ts'
import { yieldElection } from '../adopt.ts'
import { finishRelearning } from '../extensions/lost-state/damaged-log.ts'
import {
  FAILURES_MAX,
  refillInstalled,
  refillsFrom,
} from '../extensions/state-transfer/receiver.ts'
import { decide } from '../leader/decide.ts'
import type { PaxosState } from '../state/state.ts'
import type { Heartbeat, Offer } from '../wire/messages.ts'
import { reportLogEnd } from './accept.ts'
import { scheduleElectionTimer } from './election-timer.ts'
import { advanceDecided } from './learn.ts'
import { tryOtherDonors } from './pull.ts'

/**
 * Lets the leader's next offer replace a fetch from one of its followers. The leader is the better
 * donor, because only a leader's disk is watched for stalls (ADR 81).
 */
export function preferLeader(r: PaxosState, from: NodeId, { ballot }: Heartbeat): void {
  const { fetch } = r
  if (fetch?.ballot === ballot && fetch.donor !== from) r.fetch = { ...fetch, leader: from }
}

/** Handles a donor's offer. */
export function handleOffer(r: PaxosState, from: NodeId, m: Offer): void {
  const { index, epoch, membership } = m.snapshot
  // No donor has a snapshot of a higher ballot than it has promised, or of members before those at
  // an earlier entry.
  if (epoch > m.ballot || (index > r.decided && membership.version < r.config)) return
  const asks = refillsFrom(r, m.snapshot) // State transfer: false in plain Paxos.
  if (tryOtherDonors(r, from) && !asks) return
  if (m.config < r.config || (r.role === 'leader' && m.config === r.config)) return
  if (index <= r.decided) {
    // Also during a state transfer: the leader may send no entries until it knows that this log
    // needs no snapshot.
    if (r.leader === from) reportLogEnd(r, from)
    if (!asks) return r.mark('paxos/snapshot/already-there')
  }
  if (r.adoption?.from === from) yieldElection(r)
  const { fetch } = r
  const same = fetch?.snapshot.id === m.snapshot.id
  if (same && fetch.donor === from) return
  // A current fetch is not replaced by a newer snapshot: if snapshots are taken faster than they
  // are transferred, none would ever arrive. Nor by that of a lower ballot: two donors could take
  // turns. With the same snapshot, a higher ballot only changes the donor: the earlier one may be
  // lost.
  const isWanted = fetch !== undefined && (same || fetch.snapshot.index > r.decided || r.refilling)
  if (isWanted && fetch.leader !== from && fetch.ballot >= m.ballot) {
    r.mark('paxos/snapshot/fetch-goes-on')
    return
  }
  r.fetch = { snapshot: m.snapshot, ballot: m.ballot, donor: from }
  r.out.fetchSnapshot = {
    snapshot: m.snapshot,
    from: [from, ...m.others.filter((id) => id !== r.id)],
  }
  r.event('fetch-snapshot', { index, from })
}

/**
 * Installs a fetched snapshot. Later entries stay if the log matches the snapshot's last slot.
 *
 * Example: c holds slots 1 to 7 from 1a, and the snapshot ends at slot 5. If the snapshot's slot 5
 * is from 1a too, c keeps slots 6 and 7: a may have counted c's acceptance of them. If it is from
 * 2b, c's slots 6 and 7 follow an entry that was not chosen, and are removed.
 */
export function install(r: PaxosState, snapshot: SnapshotMeta): void {
  const { index, epoch } = snapshot
  const before = r.config
  if (r.log.matches(index, epoch)) {
    // Logs that match in one slot match in all earlier slots.
    r.mark('paxos/snapshot/keeps-suffix')
    r.log.compactTo(index)
    r.configs.compactTo(index)
  } else {
    // Later entries are of a losing ballot, or do not follow the snapshot; if they stayed in
    // storage, they would return after a crash as valid ones.
    r.out.truncateFrom = r.decided < r.log.lastIndex ? r.decided + 1 : r.leftoverFrom
    r.leftoverFrom = undefined
    r.log.restore(index, epoch)
    r.configs.restore(index, snapshot.membership)
  }
  r.out.snapshot = snapshot
  r.out.compactTo = index
  r.out.hardStateChanged = true
  r.snapshot = snapshot
  r.decided = Math.max(r.decided, index)
  r.sync = undefined
  r.event('install-snapshot', { index })
  // A durable state machine may be ahead of a log that was damaged.
  if (index > r.applying) {
    r.out.install = snapshot
    r.applying = index
    r.applyReading = 0
    refillInstalled(r, index) // State transfer: not in plain Paxos.
  }
  if (r.configs.at(r.decided).membership.version !== before) activateConfig(r)
  if (r.relearn !== undefined) finishRelearning(r, before) // Lost state: not in plain Paxos.
}

/**
 * Handles a failed fetch. The next offer or message starts a new attempt, because this donor might
 * only repeat its offer. A replica without members retries the donor after a pause: it may reach no
 * other, and a follower sends nothing unasked.
 */
export function snapshotFetchFailed(r: PaxosState, { id, index }: SnapshotMeta): void {
  const { fetch, failedFetch } = r
  if (fetch?.snapshot.id !== id) return
  r.fetch = undefined
  const times = failedFetch.id === id ? failedFetch.times + 1 : 1
  r.failedFetch = { id, index, times }
  r.failedDonor = fetch.donor
  if (r.config === 0) scheduleElectionTimer(r)
  if (times % FAILURES_MAX !== 0) return
  // Its bytes may be lost or damaged at all replicas that should have it, which no core notices.
  r.mark('paxos/snapshot/another-wanted')
  const donor = r.leader ?? fetch.donor
  r.out.send(donor, { type: 'refill', config: r.config, ballot: r.promised, index })
}

/**
 * Records a snapshot of the local state machine, and compacts the log. Compaction never passes the
 * snapshot, so this replica can serve every slot as an entry or as part of the snapshot.
 */
export function snapshotTaken(r: PaxosState, taken: SnapshotMeta, compactTo: number): void {
  const { index } = taken
  const epoch = r.log.epoch(index)
  // One at the same index replaces a snapshot that the driver cannot read.
  const newest = r.snapshot?.index ?? 0
  if (epoch === undefined || index > r.applied || index < newest || r.refilling) {
    r.mark('paxos/snapshot/useless')
    return
  }
  // A durable state machine may be ahead of what a repaired log is known to have decided. It is
  // proof, as at a start, and the next decision may depend on a peer that needs this snapshot.
  if (r.role === 'leader' && index > r.decided) decide(r, index)
  else advanceDecided(r, index)
  // The members in force at that index follow from the log, not from the driver.
  const { membership } = r.configs.at(index)
  const snapshot: SnapshotMeta = { ...taken, epoch, membership }
  r.snapshot = snapshot
  r.out.snapshot = snapshot
  const to = Math.min(compactTo, index)
  if (to >= r.log.firstIndex) {
    r.out.compactTo = to
    r.log.compactTo(to)
    r.configs.compactTo(to)
  }
}
