// When an entry counts as committed, and what a leader does once one does.
import type { LogIndex, NodeId } from '@quorate/core'
import type { Progress } from '../state/progress.ts'
import { committable } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { leavesWitnesses } from '../state/witness.ts'
import { membershipCommitted } from './membership.ts'
import { isLeavingPair, tellCommit } from './replication.ts'
import { barriers } from './rounds.ts'

/** Commits what a quorum holds durably, this leader counted only as far as its own disk is. */
export function maybeCommit(r: RaftState): void {
  if (r.role !== 'leader') return
  const storedAt = (id: NodeId): LogIndex => storedIndex(r, id)
  const index = committable(r.membership, r.options, r.matchOf, storedAt)
  if (index <= r.commitIndex) return
  // Entries of earlier terms on a quorum can still be replaced (Raft, figure 8): only one of this
  // term commits them, together with itself.
  if (r.log.epoch(index) !== r.term) {
    r.mark('raft/commit/earlier-term')
    return
  }
  if (leavesWitnesses(r) && !hasSuccessor(r)) return
  // The other voter alone would commit entries that this one lacks after a crash, as the last leader of two.
  if (isLeavingPair(r)) return
  const first = r.commitIndex < r.termStart
  r.commitIndex = index
  if (r.tracer.enabled) r.event('commit', { index })
  r.uncommitted.acknowledge(index)
  r.busyAt = r.now
  if (first && index >= r.termStart) barriers.commitKnown(r)
  membershipCommitted(r)
  // Under load the next entries carry the commit index; without any, it is sent by itself.
  if (r.commitIndex < r.log.lastIndex) return
  for (let at = 0; at < r.peers.length; at++) tellCommit(r, r.peers[at] as Progress)
}

/**
 * What counts for the zone of a voter, also of one that lost its state: if it is the only one there, no entry could
 * readmit it otherwise.
 */
export function storedIndex(r: RaftState, id: NodeId): LogIndex {
  return r.progress.get(id)?.match ?? r.matchOf(id)
}

/** Whether a voter that keeps state has the whole log. */
function hasSuccessor(r: RaftState): boolean {
  const { voters, witnesses } = r.membership
  return voters.some((id) => !witnesses.includes(id) && r.matchOf(id) >= r.log.lastIndex)
}
