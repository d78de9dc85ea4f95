// Builds the state of a replica from the stored log and hard state. They are checked against each
// other, since running with an impossible state is worse than not starting.
import type { ConsensusInit, LogIndex } from '@quorate/core'
import { QuorateError, decode, isVoter, membersOf } from '@quorate/core'
import type { ReplicaLog } from '@quorate/core/internal'
import { configHistory, replicaLog } from '@quorate/core/internal'
import { finishRelearning, recordLostEntries } from './extensions/lost-state/damaged-log.ts'
import { scheduleElectionTimer } from './follower/election-timer.ts'
import type { ResolvedOptions } from './options.ts'
import { floorOfApplied, isSoleVoter, mayLead } from './state/capability.ts'
import type { HardState } from './state/hard-state.ts'
import { NO_CONFIGURATION, hardStateCodec } from './state/hard-state.ts'
import { quorumsError, votersError } from './state/quorums.ts'
import { PaxosState } from './state/state.ts'

/**
 * The state of a replica as recovered.
 *
 * @throws QuorateError `STORAGE_CORRUPT` where its parts contradict each other, `INVALID_OPTIONS`
 * where the quorums do not fit the members
 */
export function recover(init: ConsensusInit, options: ResolvedOptions): PaxosState {
  const { recovered } = init
  const fresh = recovered.hardState === undefined && recovered.lastIndex === 0
  const hard = recoverHardState(init, fresh)
  // A damaged log is truncated in memory before the damage. Entries that the snapshot covers are
  // not needed.
  const base = recovered.snapshot?.index ?? 0
  const damage = recovered.faulty.find(({ last }) => last > base)
  const faultyFrom = damage === undefined ? undefined : Math.max(damage.first, base + 1)
  const lastIndex = faultyFrom === undefined ? recovered.lastIndex : faultyFrom - 1
  const log = recoverLog(init, lastIndex)
  const known = recoverDecided(init, hard, lastIndex)
  const configs = configHistory(recovered, hard.initial, lastIndex)
  // A storage repair may pair the log with an older hard state. If that says "decided up to slot
  // 3", but slot 6 follows a stop-sign in slot 5, then slot 5 was decided too. Only a sole voter
  // continues on that evidence: other voters would rely on its outdated accepted ballot.
  const latest = configs.at(Math.max(known, lastIndex - 1))
  const isAlone = latest.membership.voters.length === 1 && isVoter(latest.membership, init.id)
  const decided = isAlone ? Math.max(known, latest.index) : known
  const r = new PaxosState(init, options, hard, log, configs, decided)
  // A state machine with its own storage may have applied a stop-sign that the hard state does not
  // have as decided.
  if (configs.at(hard.decided).membership.version !== r.config) {
    r.accepted = 0
    r.floor = floorOfApplied(r)
    // Store the reset with the first batch. After a snapshot, a later start could not tell that the
    // ballot was of other members.
    r.out.hardStateChanged = true
  }
  r.snapshot = recovered.snapshot
  r.reportsLostPeers = init.reportsLostPeers ?? options.reportsLostPeers ?? false
  r.reportsGonePeers = init.reportsGonePeers ?? false
  // A repair of the storage may join a snapshot to an older hard state, and no entry may have a
  // lower ballot than those before.
  r.promised = Math.max(r.promised, r.snapshot?.epoch ?? 0)
  // A sole voter has no peers to be rebuilt from. One of several would report too small an accepted
  // ballot, so it stops.
  if (isAlone) r.promised = Math.max(r.promised, log.lastEpoch)
  r.stamp = init.random.fork('stamp').uint32()
  if (faultyFrom !== undefined) {
    // Lost state: not in plain Paxos. Accepted entries are lost, but the quorums that counted them
    // must remain valid.
    r.mark('paxos/recover/faulty')
    r.leftoverFrom = faultyFrom
    if (r.relearn === undefined) recordLostEntries(r, init, hard, faultyFrom)
  }
  // Lost state: not in plain Paxos. Entries that were unreadable before may be readable now.
  finishRelearning(r, 0)
  checkMembers(r, fresh)
  start(r, fresh)
  return r
}

function recoverLog({ recovered, limits }: ConsensusInit, lastIndex: LogIndex): ReplicaLog {
  const { snapshot, faulty, firstIndex, epochs, tail } = recovered
  const bytesMax = limits.logWindowBytesMax
  const damaged = faulty[0]
  if (snapshot === undefined || damaged === undefined || damaged.first > snapshot.index) {
    return replicaLog(firstIndex, lastIndex, epochs, tail, bytesMax)
  }
  const { index, epoch } = snapshot
  const runs = [{ from: index, epoch }, ...epochs.filter(({ from }) => from > index)]
  return replicaLog(index + 1, lastIndex, runs, tail, bytesMax)
}

function recoverHardState(init: ConsensusInit, fresh: boolean): HardState {
  const { hardState, lastIndex } = init.recovered
  if (hardState !== undefined) {
    const hard = decode(hardStateCodec, hardState)
    if (hard.decided <= lastIndex) return hard
    throw corrupt(`decided up to ${hard.decided}, but the log ends at ${lastIndex}`)
  }
  if (!fresh) throw corrupt('a log without a hard state')
  const initial = init.bootstrap
  return {
    promised: 0,
    accepted: 0,
    decided: 0,
    lostStateUpTo: initial === undefined ? NO_CONFIGURATION : 0,
    floor: undefined,
    relearn: undefined,
    initial,
  }
}

function recoverDecided(init: ConsensusInit, hard: HardState, lastIndex: LogIndex): LogIndex {
  const { recovered, appliedIndex } = init
  const snapshotIndex = recovered.snapshot?.index ?? 0
  if (appliedIndex < snapshotIndex)
    throw corrupt(`applied up to ${appliedIndex}, before the snapshot`)
  // What was applied may have been lost since.
  const reached = Math.max(
    recovered.lastIndex,
    hard.relearn?.floor.length ?? 0,
    hard.floor?.length ?? 0,
  )
  if (appliedIndex > reached) {
    throw corrupt(`applied up to ${appliedIndex}, but the log ends at ${reached}`)
  }
  if (recovered.firstIndex > snapshotIndex + 1)
    throw corrupt('a log that begins after its snapshot')
  // While entries are fetched again, `hard.decided` may end before damage that has passed since.
  const decided = Math.max(hard.decided, hard.relearn?.decided ?? 0, snapshotIndex, appliedIndex)
  return Math.min(decided, lastIndex)
}

function checkMembers(r: PaxosState, fresh: boolean): void {
  if (r.membership.witnesses.length > 0) {
    throw new QuorateError('INVALID_OPTIONS', 'Paxos has no witnesses: every voter keeps state')
  }
  if (r.config === 0) return
  const refuse = (fresh ? votersError : quorumsError)(r.membership.voters.length, r.options)
  if (refuse !== undefined) throw new QuorateError('INVALID_OPTIONS', refuse)
}

function start(r: PaxosState, fresh: boolean): void {
  // Removed, and the members of the next configuration may not know about it yet.
  r.awaitsSuccessor = r.config > 0 && !r.hasLostState && !isVoter(r.membership, r.id)
  // The replica began empty, and no leader has responded yet. Its group may be hibernating, and no
  // new connection may come to trigger a `wake`.
  if (r.lostStateUpTo === NO_CONFIGURATION) {
    r.hostsToWake = membersOf(r.membership).filter((id) => id !== r.id)
  }
  r.jitter = r.random.fraction()
  scheduleElectionTimer(r)
  if (r.relearn !== undefined) r.actAt = r.now
  // The replica may have granted a lease right before it stopped, also in a configuration that it
  // does not know.
  if (!fresh) r.startupGrantUntil = r.now + r.options.electionTimeoutMs
  if (isSoleVoter(r) && mayLead(r)) {
    // No other replica can lead, so there is no need to wait.
    if (r.actAt !== Number.POSITIVE_INFINITY) r.actAt = r.now
  } else if (!fresh && mayLead(r)) {
    r.actAt += r.options.electionTimeoutMs
  }
  r.wakeAt = r.actAt
  if (fresh && r.hasLostState) {
    // Store the loss at once. The next start may be given initial members, and would take an empty
    // disk as proof that the replica has never voted.
    r.out.hardStateChanged = true
    r.wakeAt = r.now
  }
}

function corrupt(what: string): QuorateError {
  return new QuorateError(
    'STORAGE_CORRUPT',
    `the replica's stored state contradicts itself: ${what}`,
  )
}
