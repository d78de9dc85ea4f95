// The status of a replica, for monitoring and for routing to the leader.
import type { ConsensusStatus, PeerProgress, Role, SnapshotPosition } from '@quorate/core'
import { isProvisional } from '@quorate/core/internal'
import type { ProgressState } from './progress.ts'
import type { PaxosState } from './state.ts'

const PEER_STATES: Readonly<Record<ProgressState, PeerProgress['state']>> = {
  prepare: 'probe',
  accept: 'replicate',
  snapshot: 'snapshot',
}

/** The status of the replica, as a new object. */
export function statusOf(r: PaxosState): ConsensusStatus {
  const since = r.now - r.options.electionTimeoutMs
  const peers = r.peers.map((p): PeerProgress => ({
    id: p.id,
    state: PEER_STATES[p.state],
    matchIndex: p.match,
    nextIndex: p.next,
    // A hibernating group exchanges no messages: members that were active at its start count as
    // active.
    active: r.hibernating || p.heardAt > since,
  }))
  const role = roleOf(r)
  return {
    id: r.id,
    role,
    leader: r.role === 'leader' && role !== 'leader' ? undefined : r.leader,
    epoch: r.promised,
    commitIndex: r.decided,
    appliedIndex: r.applied,
    firstIndex: r.log.firstIndex,
    lastIndex: r.log.lastIndex,
    membership: r.membership,
    peers,
    ...(r.hasLostState && { isJoining: true }),
    // Fast failover: not in plain Paxos.
    ...(isProvisional(r) && { isProvisional: true }),
  }
}

/** The position of the state machine, with the members in force there. */
export function appliedPosition(r: PaxosState): SnapshotPosition {
  const epoch = r.log.epoch(r.applied)
  if (epoch !== undefined) {
    return { index: r.applied, epoch, membership: r.configs.at(r.applied).membership }
  }
  // A snapshot is being installed, and will be the next state. Or the state machine is ahead of a
  // damaged log, and the ballot of its last entry is unknown: then there is no newer snapshot to
  // take either.
  const { snapshot } = r
  if (snapshot === undefined) return { index: 0, epoch: 0, membership: r.configs.at(0).membership }
  return { index: snapshot.index, epoch: snapshot.epoch, membership: snapshot.membership }
}

/** What the replica is in its group. */
export function roleOf(r: PaxosState): Role {
  if (r.role === 'leader') return finishesConfiguration(r) ? 'candidate' : 'leader'
  if (!r.isVoter) return 'learner'
  return r.role === 'follower' ? 'follower' : 'candidate'
}

/**
 * Whether the replica leads only to decide an earlier leader's stop-sign. The next configuration
 * may already have a leader, and callers should use that one.
 */
function finishesConfiguration(r: PaxosState): boolean {
  return r.sealed && r.configs.lastIndex <= r.syncIndex
}
