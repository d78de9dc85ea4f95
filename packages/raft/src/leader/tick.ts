// The leader's periodic work: check quorum, retries and the next heartbeat round.
import type { NodeId } from '@quorate/core'
import { hibernate, isIdle, isProvisional } from '@quorate/core/internal'
import { considerTransfer } from '../extensions/automatic-transfer.ts'
import { awaitsReadmission } from '../extensions/lost-state.ts'
import { appendReadmissionEntry } from '../extensions/readmission.ts'
import { watchStalledDisk } from '../extensions/stalled-disk.ts'
import { becomeFollower } from '../follower/become-follower.ts'
import { confirmed } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { reofferSnapshot } from './replication.ts'
import { startRound } from './rounds.ts'
import { nominateSuccessor, transfer } from './transfer.ts'

/** Runs the leader's periodic work if a heartbeat is due. */
export function tickLeader(r: RaftState): void {
  if (r.now < r.heartbeatAt || r.hibernating) return
  if (r.options.checkQuorum && !isQuorumActive(r)) {
    r.mark('raft/check-quorum/step-down')
    // Not in plain Raft: asks an up-to-date peer to campaign at once, as it may still reach a quorum.
    nominateSuccessor(r)
    becomeFollower(r, r.term, undefined)
    return
  }
  for (const p of r.peers) if (p.state === 'snapshot') reofferSnapshot(r, p)
  appendReadmissionEntry(r) // Lost state: not in plain Raft.
  considerTransfer(r) // Automatic transfer: not in plain Raft.
  // A leadership transfer may need another target.
  transfer.chooseAgain(r)
  // Stalled disks: never in plain Raft.
  if (watchStalledDisk(r)) {
    becomeFollower(r, r.term, undefined)
    return
  }
  // Hibernation: `idle` is false in plain Raft, which always starts a round.
  const idle = r.reportsLostPeers && isIdle(r, r.applying) && !awaitsReadmission(r)
  // After a fast failover, a provisional leader needs its ticks to notice the end of that state.
  if (!idle || isProvisional(r) || !hibernate(r)) startRound(r, idle)
}

/**
 * Check quorum (Ongaro, section 6.2): whether a quorum has responded within an election timeout.
 * Otherwise the leader steps down, because it cannot commit and may be preventing an election.
 *
 * Example: A leads term 4, and can send but no longer receive. Its heartbeats keep resetting the
 * timers of B and C, while no acknowledgement arrives. After an election timeout A becomes a
 * follower, still in term 4, and B or C wins term 5.
 */
function isQuorumActive(r: RaftState): boolean {
  const since = r.now - r.options.electionTimeoutMs
  if (r.leaderSince > since) return true
  // Lost state: in plain Raft every voter counts. With up to three voters, no other leader can be
  // elected without a peer that has lost its state, and this leader can still remove that peer from
  // the group. So the peer counts here, although it confirms no round. With more voters, the others
  // may elect a leader that can commit when this one cannot.
  const { voters, outgoing } = r.membership
  const isSmall = voters.length <= 3 && outgoing.length <= 3
  const heardAt = (id: NodeId): number => {
    if (id === r.id) return r.now
    const p = r.progress.get(id)
    return p === undefined || (p.hasLostState && !isSmall) ? Number.NEGATIVE_INFINITY : p.heardAt
  }
  return confirmed(r.membership, r.options, heardAt) > since
}
