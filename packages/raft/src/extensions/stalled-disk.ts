// Moves leadership away from a stalled disk (ADR 81). Heartbeats need no disk, so check quorum does
// not detect this failure.
//
// Example: A's write of entry 8 hangs. B and C store the entry, so it is committed. But A applies
// only entries that are durable locally, and cannot respond to the client. After five election
// timeouts, A transfers leadership.
import type { NodeId } from '@quorate/core'
import { mayTransfer, transfer } from '../leader/transfer.ts'
import type { Progress } from '../state/progress.ts'
import { committable, electionOutcome, storedIndex } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { awaitsReadmission } from './lost-state.ts'
import { staysForZone } from './zones.ts'

/**
 * Counts a heartbeat interval in which the group waits for this disk, and transfers leadership once
 * the disk is stalled.
 *
 * @returns whether the leader is to step down
 */
export function watchStalledDisk(r: RaftState): boolean {
  const peerWaits = r.peers.some((p) => awaitsRead(r, p.id)) && !staysForZone(r)
  const failed = transfer.watchDisk(r, waitsForDisk(r)) || transfer.watchReads(r, peerWaits)
  if (failed && r.peers.some((p) => othersElect(r, p))) return true
  // With slack, the voters that commit may be too few to elect any leader, even this one once its
  // disk recovers.
  return transfer.mustLeave(r) && !staysToReadmit(r) && mayTransfer(r)
}

/**
 * Whether a peer has lost its state, and the other voters that respond are too few to elect a
 * leader that readmits it.
 */
function staysToReadmit(r: RaftState): boolean {
  const votes = (id: NodeId): boolean => peerIfUp(r, id) !== undefined
  return awaitsReadmission(r) && electionOutcome(r.membership, r.options, votes) !== 'won'
}

/**
 * Whether the others have committed entries that are not durable here, or would if this disk kept
 * nothing from them.
 */
function waitsForDisk(r: RaftState): boolean {
  const { lastIndex, stableIndex } = r.log
  const reach = (id: NodeId): number =>
    r.configs.hasWitness(id) || awaitsRead(r, id) || awaitsSnapshot(r, id)
      ? lastIndex
      : r.matchOf(id)
  const storedAt = (id: NodeId): number => Math.max(reach(id), storedIndex(r, id))
  return (
    Math.max(r.commitIndex, committable(r.membership, r.options, reach, storedAt)) > stableIndex
  )
}

/**
 * Whether a peer waits for old entries from this disk, and not for its own: it has written all that
 * it was sent.
 */
function awaitsRead(r: RaftState, id: NodeId): boolean {
  const p = peerIfUp(r, id)
  return p !== undefined && p.reading !== 0 && p.inflight.count === 0
}

function awaitsSnapshot(r: RaftState, id: NodeId): boolean {
  return peerIfUp(r, id)?.state === 'snapshot'
}

/** The peer's progress, if the peer has its state and responded within an election timeout. */
function peerIfUp(r: RaftState, id: NodeId): Progress | undefined {
  const p = r.progress.get(id)
  return p?.hasLostState === false && p.answeredAt > r.now - r.options.electionTimeoutMs
    ? p
    : undefined
}

/**
 * Whether a peer can be elected without this leader: enough voters respond whose logs are not
 * longer.
 */
function othersElect(r: RaftState, successor: Progress): boolean {
  const votes = (id: NodeId): boolean => {
    const p = peerIfUp(r, id)
    return p !== undefined && p.match <= successor.match
  }
  return (
    successor.priority > 0 &&
    votes(successor.id) &&
    electionOutcome(r.membership, r.options, votes) === 'won'
  )
}
