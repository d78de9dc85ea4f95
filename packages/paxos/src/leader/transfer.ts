// Leadership transfer in Paxos: who can take over, and the message that lets it prepare a ballot despite a
// live leader. Paxos would allow it to lead with fewer entries than the leader has; the group would then be
// blocked while it fetches the rest.
import type { NodeId } from '@quorate/core'
import type { Transfers } from '@quorate/core/algorithm'
import { transfers } from '@quorate/core/algorithm'
import { mayLead } from '../state/capability.ts'
import type { Progress } from '../state/progress.ts'
import { prepareQuorum } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'
import { wakeLeader } from './rounds.ts'

/** Leadership transfers of Paxos. */
export const transfer: Transfers<PaxosState, Progress> = transfers({
  canLead: (r, p) => r.membership.voters.includes(p.id) && !p.amnesiac,
  // A leader without a majority resigns anyway. With other quorums the target also waits for voters that can elect it.
  isComplete: (r, p) =>
    p.inStep && p.match >= r.log.lastIndex && (r.options.quorums === undefined || canElect(r)),
  // At 0 a leader would not back off after failed transfers. One that is only configured so serves writes, which each
  // attempt interrupts. Priorities are whole numbers, so the same voters rank above it.
  ownPriority: (r) => (r.avoidsLeading || !mayLead(r) ? 0 : r.options.priority || 0.5),
  wake: wakeLeader,
  ask: (r, to) => r.out.send(to, { type: 'takeOver', config: r.config, ballot: r.promised }),
})

/**
 * Whether another voter could be elected. A leader may decide with fewer voters than must promise: a transfer would then
 * leave the group without a leader. Voters that only the candidate reaches count too.
 */
export function canElect(r: PaxosState): boolean {
  const { voters } = r.membership
  const up = r.peers.filter((p) => p.answeredAt > r.now - r.options.electionTimeoutMs)
  const canPromise = (id: NodeId, p: Progress): boolean =>
    id === r.id ||
    (!r.progress.get(id)?.amnesiac && (up.some((each) => each.id === id) || p.starved.includes(id)))
  const needed = prepareQuorum(voters.length, r.options)
  return up.some((p) => voters.filter((id) => canPromise(id, p)).length >= needed)
}
