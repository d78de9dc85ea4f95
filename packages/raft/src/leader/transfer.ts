// Leadership transfer in Raft (Ongaro, section 3.10): who can take over, and the message that lets it
// campaign despite a live leader.
import type { LogIndex, NodeId } from '@quorate/core'
import type { Transfers } from '@quorate/core/algorithm'
import { transfers } from '@quorate/core/algorithm'
import { promotable } from '../follower/election-timer.ts'
import type { Progress } from '../state/progress.ts'
import { committable, electionOutcome } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { wakeLeader } from './rounds.ts'

/** Leadership transfers of Raft. */
export const transfer: Transfers<RaftState, Progress> = transfers({
  canLead: (r, p) =>
    r.membership.voters.includes(p.id) && !r.membership.witnesses.includes(p.id) && !p.amnesiac,
  // A leader without a majority steps down anyway. With slack the target also waits for voters that can elect it.
  isComplete: (r, p) =>
    p.match >= r.log.lastIndex && (r.options.commitSlack === 0 || isElectable(r, p)),
  // At 0 a leader would not back off after failed transfers. One that is only configured so serves writes, which each
  // attempt interrupts. Priorities are whole numbers, so the same voters rank above it.
  ownPriority: (r) => (r.avoidsLeading || !promotable(r) ? 0 : r.options.priority || 0.5),
  wake: wakeLeader,
  ask: (r, to) => r.out.send(to, { type: 'timeoutNow', term: r.term }),
  // The next leader may reach too few zones as well. In a fixed order, two such voters would alternate for ever.
  choose: (r, count) => (r.options.commitZones > 1 && count > 1 ? r.random.below(count) : 0),
  stays: staysForZone,
})

/** Whether the next leader would serve no reads and could not remove a lost zone, since it could not commit in its term. */
export function staysForZone(r: RaftState): boolean {
  return r.commitIndex >= r.termStart && missesZone(r)
}

/** Whether too few zones have answered within an election timeout for the present voters to commit. */
export function missesZone(r: RaftState): boolean {
  const since = r.now - r.options.electionTimeoutMs
  const answers = (id: NodeId): number => ((r.progress.get(id)?.heardAt ?? r.now) > since ? 1 : 0)
  return committable(r.membership, r.options, () => 1, answers) === 0
}

/** Whether a transfer can succeed: one that only waits for voters would stop proposals in vain. */
export function mayHandOver(r: RaftState): boolean {
  return r.options.commitSlack === 0 || r.peers.some((p) => isElectable(r, p))
}

/**
 * Whether enough voters answer to elect a peer; those that only the peer reaches count too. Fewer may be enough to commit,
 * and a transfer would leave them without a leader.
 */
function isElectable(r: RaftState, { starved }: Progress): boolean {
  const since = r.now - r.options.electionTimeoutMs
  const votes = (id: NodeId): boolean => {
    const p = r.progress.get(id)
    return p === undefined || (!p.amnesiac && (p.answeredAt > since || starved.includes(id)))
  }
  return electionOutcome(r.membership, r.options, votes) === 'won'
}

/**
 * Asks a successor to campaign at once: for a leader that is removed, or whose quorum only the
 * successor may reach.
 *
 * @param least - what the successor must have acknowledged
 */
export function passOn(r: RaftState, least: LogIndex = r.log.lastIndex): void {
  // With slack, the transfer to the relay has waited in vain for voters that this leader does not reach.
  const hasWaited = r.options.commitSlack > 0 && r.commitIndex < r.termStart
  const heir = r.peers.find((p) => hasWaited && p.id === r.relayedBy) ?? transfer.best(r)
  // Proposals were accepted again after that transfer, and the request follows their entries.
  if (heir === undefined || heir.match < (hasWaited ? r.termStart : least)) return
  r.out.send(heir.id, { type: 'timeoutNow', term: r.term })
}

/**
 * Transfers leadership to the voter that relayed votes: it reaches members that this leader does not. In a large group that
 * voter may reach no quorum either, and two such voters would alternate for ever. There, any voter that answered may be chosen.
 */
export function passToRelay(r: RaftState): void {
  if (r.relayedBy === undefined) return
  const { length } = r.relays
  const p = r.progress.get(length > 1 ? (r.relays[r.random.below(length)] as NodeId) : r.relayedBy)
  if (p !== undefined) transfer.start(r, p)
  r.relayedBy = r.transfer?.to
  r.relays = []
}
