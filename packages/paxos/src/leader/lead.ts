// The start of phase 2: the new leader proposes the adopted log again, in its own ballot. Later
// commands extend that log without another phase 1.
import type { LogIndex } from '@quorate/core'
import { assert, membersOf } from '@quorate/core'
import {
  abandonTransfer,
  noLeaseDemand,
  noteElected,
  startHeartbeats,
} from '@quorate/core/internal'
import { configurationStarted } from '../follower/become-follower.ts'
import { stopPull } from '../follower/pull.ts'
import { Progress } from '../state/progress.ts'
import type { PaxosState } from '../state/state.ts'
import type { Ballot } from '../wire/ballot.ts'
import { decide } from './decide.ts'
import { beginStream, broadcastAccept } from './replication.ts'
import { barriers, startRound } from './rounds.ts'

/**
 * Starts leading the ballot that a quorum has promised.
 *
 * @param adopted The ballot in which the adopted log had been accepted.
 * @param decided The highest decided index that the promises reported.
 */
export function becomeLeader(r: PaxosState, adopted: Ballot, decided: LogIndex): void {
  assert(r.role === 'preparing', 'only a proposer that prepared leads')
  r.role = 'leader'
  r.leader = r.id
  r.resendAt = r.prepareDeadline = Number.POSITIVE_INFINITY
  r.adopted = adopted
  r.syncIndex = r.log.lastIndex
  r.leaderSince = r.now
  startExtensions(r) // Not in plain Paxos.
  r.undecided.reset()
  abandonTransfer(r) // Leadership transfer: not in plain Paxos.
  trackMembers(r)
  r.event('lead', { syncIndex: r.syncIndex })
  startHeartbeats(r)
  for (const p of r.peers) {
    const reported = r.promises.get(p.id)
    if (reported !== undefined) beginStream(r, p, reported)
  }
  r.promises.clear()
  stopPull(r)
  if (decided > r.decided) decide(r, decided)
  if (r.role !== 'leader') return
  if (r.decided < r.syncIndex) r.undecided.add(r.syncIndex, adoptedBytes(r))
  broadcastAccept(r)
  // The first round announces the leader to voters that did not promise, and renews the lease.
  startRound(r)
  barriers.addForwarded(r)
  configurationStarted(r)
}

/**
 * The size of the undecided adopted entries, or the whole limit if some are not in memory. They
 * count towards `uncommittedBytesMax` like proposals. Otherwise each new leader could add that much
 * again, until the entries no longer fit into the single write that synchronizes a peer.
 */
function adoptedBytes({ log, decided, limits }: PaxosState): number {
  if (decided + 1 < log.windowFirst) return limits.uncommittedBytesMax
  const entries = log.slice(decided + 1, log.lastIndex, Number.POSITIVE_INFINITY)
  return entries.reduce((sum, { payload }) => sum + payload.length, 0)
}

function trackMembers(r: PaxosState): void {
  r.peers = []
  r.progress.clear()
  r.countsEmptyVoters = false
  for (const id of membersOf(r.membership)) {
    if (id === r.id) continue
    const p = new Progress(id, r.now)
    r.peers.push(p)
    r.progress.set(id, p)
  }
}

// --- Only for extensions: not in plain Paxos ---

/** Records a new leader's election for transfers, hibernation and fast failover. */
function startExtensions(r: PaxosState): void {
  r.tookOverAt = r.transferring && r.leaderlessAt.size > 0 ? r.now : undefined
  r.busyAt = r.now
  r.demand = r.reportsGonePeers ? noLeaseDemand() : undefined
  noteElected(r, r.transferring)
}
