// The commit rule, and the work that a leader does when its commit index advances.
import type { LogIndex, NodeId } from '@quorate/core'
import { isLeavingPair } from '../extensions/two-voter.ts'
import { hasSuccessor, leavesWitnesses } from '../extensions/witness.ts'
import type { Progress } from '../state/progress.ts'
import { committable, storedIndex } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { membershipCommitted } from './membership.ts'
import { sendCommit } from './replication.ts'
import { barriers } from './rounds.ts'

/**
 * Commits up to the highest entry of the current term that is durable on a quorum.
 *
 * An entry of an earlier term is never committed by counting its replicas, because the election
 * restriction does not protect it yet (Raft, section 5.4.2):
 *
 *     index  1 2 3
 *     A      1 2 4    leads term 4
 *     B      1 2
 *     C      1 3
 *
 * 1. A appended entry 2 in term 2, and crashed before sending it.
 * 2. C won term 3 with B's vote, appended another entry 2, and crashed too.
 * 3. A won term 4 and has copied its entry 2 to B, so a majority has that entry.
 * 4. If A crashes now, C can win term 5, because its last term is higher than B's. C then
 *    overwrites entry 2.
 *
 * Once B also has entry 3, of term 4, B refuses C. A then commits entries 2 and 3 together.
 */
export function maybeCommit(r: RaftState): void {
  if (r.role !== 'leader') return
  // The highest index that a majority has stored. `r.matchOf` is a peer's `match`, and the leader's
  // own last durable entry. `storedAt` is for zones: plain Raft ignores it.
  const storedAt = (id: NodeId): LogIndex => storedIndex(r, id)
  const index = committable(r.membership, r.options, r.matchOf, storedAt)
  if (index <= r.commitIndex) return
  // Entries of earlier terms on a quorum can still be replaced (Raft, figure 8): only one of this
  // term commits them, together with itself.
  if (r.log.epoch(index) !== r.term) {
    r.mark('raft/commit/earlier-term')
    return
  }
  // Witnesses: never in plain Raft.
  if (leavesWitnesses(r) && !hasSuccessor(r)) return
  // Two-voter groups: never in plain Raft. A leader that leaves one stores its removal first.
  if (isLeavingPair(r)) return
  const first = r.commitIndex < r.termStart
  r.commitIndex = index
  if (r.tracer.enabled) r.event('commit', { index })
  r.uncommitted.acknowledge(index)
  r.busyAt = r.now // Hibernation: not in plain Raft.
  // Reads have waited for the first commit of this term.
  if (first && index >= r.termStart) barriers.commitKnown(r)
  membershipCommitted(r)
  // Under load the next entries carry the commit index; without any, it is sent by itself.
  if (r.commitIndex < r.log.lastIndex) return
  for (let at = 0; at < r.peers.length; at++) sendCommit(r, r.peers[at] as Progress)
}
