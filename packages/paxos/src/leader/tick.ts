// The leader's timer: resigns without a quorum, runs the periodic checks of the extensions, and
// sends heartbeats.
import type { NodeId } from '@quorate/core'
import { hibernate, isIdle, isProvisional } from '@quorate/core/internal'
import { mayHibernate } from '../extensions/hibernation.ts'
import { considerTransfer } from '../extensions/leadership-transfer.ts'
import { abstain, watchStalledDisk } from '../extensions/stalled-disk.ts'
import { becomeFollower } from '../follower/become-follower.ts'
import { expireElectionTimer } from '../follower/election-timer.ts'
import { leadershipQuorum } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'
import { isIgnored } from '../state/state.ts'
import { reofferSnapshot } from './replication.ts'
import { sendHeartbeat, startRound } from './rounds.ts'

/** Runs the leader's periodic work if a heartbeat is due. */
export function tickLeader(r: PaxosState): void {
  if (r.now < r.heartbeatAt || r.hibernating) return
  if (!hearsQuorum(r)) {
    r.mark('paxos/election/quorum-lost')
    resign(r)
    return
  }
  for (const p of r.peers) if (p.state === 'snapshot') reofferSnapshot(r, p)
  considerTransfer(r) // Leadership transfer: not in plain Paxos.
  // Stalled disks: never in plain Paxos.
  if (watchStalledDisk(r)) {
    resign(r)
    abstain(r)
    return
  }
  // Hibernation: `idle` is false in plain Paxos, which always starts a round.
  const idle =
    r.reportsLostPeers && isIdle(r, r.applying) && r.peers.every((p) => mayHibernate(r, p))
  // After a fast failover, a provisional leader needs its ticks to notice the end of that state.
  if (!idle || isProvisional(r) || !hibernate(r)) startRound(r, idle)
}

/**
 * Stops leading, and notifies the peers.
 *
 * Example, with five voters: the leader c reaches only a, while a reaches everyone. c can decide
 * nothing, but its heartbeats would keep a from campaigning. See test/testdata/quorum-loss.txt.
 */
function resign(r: PaxosState): void {
  for (const p of r.peers) sendHeartbeat(r, p.id, 0, false, false)
  becomeFollower(r, r.promised, undefined)
  expireElectionTimer(r)
}

function hearsQuorum(r: PaxosState): boolean {
  const since = r.now - r.options.electionTimeoutMs
  if (r.leaderSince > since) return true
  const { voters } = r.membership
  const heardAt = (id: NodeId): number => {
    if (id === r.id) return r.now
    const p = r.progress.get(id)
    return p === undefined || isIgnored(r, p) ? Number.NEGATIVE_INFINITY : p.heardAt
  }
  const heard = voters.filter((id) => heardAt(id) > since).length
  return heard >= Math.min(leadershipQuorum(voters.length, r.options), voters.length)
}
