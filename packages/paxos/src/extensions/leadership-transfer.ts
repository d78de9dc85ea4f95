// Leadership transfer: the leader asks another voter to start phase 1 at once.
//
// Example: a leads 1a with 9 slots, and b has accepted 7. a refuses new proposals, gives up its
// lease, and waits until b has accepted slot 9. Then a sends `takeOver`, and b prepares 2b without
// a pre-vote. Paxos would let b campaign with 7 slots, but the group would be blocked while b
// fetched the rest. a uses no lease in 1a again, even if the transfer times out, because `takeOver`
// may still arrive. See test/testdata/transfer.txt.
import type { NodeId } from '@quorate/core'
import type { Transfers } from '@quorate/core/internal'
import { awaitsChange, hasReported, isProvisional, transfers } from '@quorate/core/internal'
import { wakeLeader } from '../leader/rounds.ts'
import { startPhase1 } from '../prepare.ts'
import { mayLead } from '../state/capability.ts'
import type { Progress } from '../state/progress.ts'
import { prepareQuorum } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'

/** The rules that Paxos adds to the transfer logic that it shares with Raft. */
export const transfer: Transfers<PaxosState, Progress> = transfers({
  canLead: (r, p) => r.membership.voters.includes(p.id) && !p.hasLostState,
  // A leader without a majority resigns anyway. With other quorums the target also waits for voters
  // that can elect it.
  isComplete: (r, p) =>
    p.isSynced && p.match >= r.log.lastIndex && (r.options.quorums === undefined || canElect(r)),
  // A configured priority of 0 counts as 0.5, so that the leader backs off after failed transfers:
  // it still serves writes, which each attempt interrupts. Priorities are integers, so the same
  // voters rank above it.
  ownPriority: (r) => (r.avoidsLeading || !mayLead(r) ? 0 : r.options.priority || 0.5),
  // A voter that has taken no part in the early election would not know that it is provisional.
  isTooEarly: (r, p) => isProvisional(r) && !hasReported(r, p.id),
  wake: wakeLeader,
  ask: (r, to) => r.out.send(to, { type: 'takeOver', config: r.config, ballot: r.promised }),
})

/**
 * Whether another voter could be elected. Voters that only the candidate reaches count too.
 *
 * Example: five voters, with `prepare: 4` and `accept: 2`. While d and e are down, a can still
 * decide. A transfer to b would depose a, but collect only three promises.
 */
export function canElect(r: PaxosState): boolean {
  const { voters } = r.membership
  const up = r.peers.filter((p) => p.answeredAt > r.now - r.options.electionTimeoutMs)
  const canPromise = (id: NodeId, p: Progress): boolean =>
    id === r.id ||
    (!r.progress.get(id)?.hasLostState &&
      (up.some((each) => each.id === id) || p.starved.includes(id)))
  const needed = prepareQuorum(voters.length, r.options)
  return up.some((p) => voters.filter((id) => canPromise(id, p)).length >= needed)
}

/**
 * Starts an automatic transfer if another voter should lead, and reviews the target of a current
 * transfer.
 */
export function considerTransfer(r: PaxosState): void {
  // A leader that should not lead may never decide the adopted log or a stop-sign: a peer may need
  // a snapshot that it cannot read.
  const mayLeave = (r.decided >= r.syncIndex && !r.sealed) || r.avoidsLeading
  if (mayLeave && canElect(r)) transfer.improve(r, r.tookOverAt, awaitsChange(r, 'seal'))
  transfer.chooseAgain(r)
}

/**
 * The leader has asked this replica to take over, and has ended its lease. A removed leader may
 * also ask; the next configuration may already have a leader with its own lease.
 */
export function handleTakeOver(r: PaxosState, removed: boolean): void {
  if (!mayLead(r)) {
    r.mark('paxos/transfer/may-not-lead')
    return
  }
  startPhase1(r, !removed)
}
