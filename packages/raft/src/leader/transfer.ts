// Leadership transfer (Ongaro, section 3.10). The stages are shared with Paxos, in `Transfers`.
//
// Example: A leads term 4, its log ends at 20, and the target B has acknowledged entry 17.
//
// 1. A refuses new proposals, or B might never catch up.
// 2. A waits until B has acknowledged entry 20, so that no voter refuses B's log.
// 3. A sends `timeoutNow`. B campaigns for term 5 without a pre-vote, and sets `transfer` in its
//    requests, so that voters accept them despite a live leader.
// 4. A sees term 5, steps down and votes for B.
//
// If a stage takes more than an election timeout, A abandons the transfer and accepts proposals
// again. After step 3, A uses no lease for the rest of term 4: a delayed `timeoutNow` could get B
// elected at any moment.
import type { LogIndex, NodeId } from '@quorate/core'
import type { Transfers } from '@quorate/core/internal'
import { hasReported, isProvisional, transfers } from '@quorate/core/internal'
import { staysForZone } from '../extensions/zones.ts'
import { promotable } from '../follower/election-timer.ts'
import type { Progress } from '../state/progress.ts'
import { electionOutcome } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { wakeLeader } from './rounds.ts'

/** Leadership transfers of Raft. */
export const transfer: Transfers<RaftState, Progress> = transfers({
  canLead: (r, p) =>
    r.membership.voters.includes(p.id) && !r.membership.witnesses.includes(p.id) && !p.hasLostState,
  // A leader without a majority steps down anyway. With slack the target also waits for voters that
  // can elect it.
  isComplete: (r, p) =>
    p.match >= r.log.lastIndex && (r.options.commitSlack === 0 || isElectable(r, p)),
  // A leader that reports 0 does not back off after failed transfers. A healthy leader with
  // configured priority 0 should back off, because each attempt interrupts writes, so it reports
  // 0.5. Priorities are integers, so the same voters rank above it.
  ownPriority: (r) => (r.avoidsLeading || !promotable(r) ? 0 : r.options.priority || 0.5),
  // Fast failover: false in plain Raft. A voter that has taken no part in the early election would
  // not know that it is provisional.
  isTooEarly: (r, p) => isProvisional(r) && !hasReported(r, p.id),
  wake: wakeLeader,
  ask: (r, to) => r.out.send(to, { type: 'timeoutNow', term: r.term }),
  // The next leader may reach too few zones as well. In a fixed order, two such voters would
  // alternate forever.
  choose: (r, count) => (r.options.commitZones > 1 && count > 1 ? r.random.below(count) : 0),
  stays: staysForZone, // Zones: false in plain Raft.
})

/** Whether a transfer can succeed. With `commitSlack`, too few voters may be up for an election. */
export function mayTransfer(r: RaftState): boolean {
  return r.options.commitSlack === 0 || r.peers.some((p) => isElectable(r, p))
}

/**
 * Whether enough voters respond to elect a peer, including those that only the peer reaches. Fewer
 * voters may be enough to commit, and a transfer would leave them without a leader.
 */
function isElectable(r: RaftState, { starved }: Progress): boolean {
  const since = r.now - r.options.electionTimeoutMs
  const votes = (id: NodeId): boolean => {
    const p = r.progress.get(id)
    return p === undefined || (!p.hasLostState && (p.answeredAt > since || starved.includes(id)))
  }
  return electionOutcome(r.membership, r.options, votes) === 'won'
}

/**
 * Asks a successor to campaign at once: for a leader that is removed, or whose quorum only the
 * successor may reach.
 *
 * @param least - what the successor must have acknowledged
 */
export function nominateSuccessor(r: RaftState, least: LogIndex = r.log.lastIndex): void {
  // With slack, the transfer to the relay has waited in vain for voters that this leader does not
  // reach.
  const hasWaited = r.options.commitSlack > 0 && r.commitIndex < r.termStart
  const successor = r.peers.find((p) => hasWaited && p.id === r.relayedBy) ?? transfer.best(r)
  // Proposals were accepted again after that transfer, and the request follows their entries.
  if (successor === undefined || successor.match < (hasWaited ? r.termStart : least)) return
  r.out.send(successor.id, { type: 'timeoutNow', term: r.term })
}
