// The rule for every change of voters, in key shards, sets and the shard map: a voter counts only if it makes progress.
// The replicas are asked themselves, because a leader sees neither their applies nor, at first, the loss of a disk.
import { decodeUtf8 } from '@quorate/core'
import type { LogIndex, NodeId, ShardId } from '@quorate/core'
import { lackMajority } from '../plan/planner.ts'
import type { ReplicaProgress } from '../protocol/admin.ts'
import type { Reconciler } from '../reconcile/reconciler.ts'
import { SHORT_ANSWER_MS } from '../rpc/slow-line.ts'
import type { Obstacle } from './stuck-moves.ts'

type Problem = NonNullable<ReplicaProgress['problem']> | 'silent'

const CAUSES: Readonly<Record<Problem, string>> = {
  silent: 'does not respond',
  stalled: 'is stalled',
  joining: 'cannot vote yet',
  behind: 'has an apply backlog',
}

/** What the leader of the map knows of the hosts of one group. */
export interface GroupHosts {
  /** Whether a host is unreachable or stalled, or its replica is lost. */
  readonly isDown: (id: NodeId) => boolean
  /** Whether a move has waited long enough for a new replica on this host. */
  readonly isOut: (id: NodeId) => boolean
}

/** A change of voters whose new hosts have caught up as learners. */
export interface VoterChange {
  readonly shard: ShardId
  readonly voters: readonly NodeId[]
  readonly to: readonly NodeId[]
  /** The applied index of the group's leader. */
  readonly appliedIndex: LogIndex
}

/**
 * Whether to abandon a move that has not changed the voters: a repair whose failed host works again, a move whose new host is
 * out, and a removal that would leave no majority.
 */
export function shouldAbandon(
  { to, dead }: { readonly to: readonly NodeId[]; readonly dead?: NodeId | undefined },
  voters: readonly NodeId[],
  { isDown, isOut }: GroupHosts,
): boolean {
  const missing = to.filter((id) => !voters.includes(id))
  if (missing.length === 0) return voters.length > to.length && lackMajority(to, isDown)
  const isBack = dead !== undefined && voters.includes(dead) && !isDown(dead)
  return isBack || missing.some(isOut)
}

/**
 * Checks that a majority of the next voters works. To give up a working voter, all new voters must work too, and a majority
 * must keep up with the leader's applies. A repair does not wait for that: under load, a backlog may never shrink.
 *
 * @returns why the change must wait, or the remaining voters that could lead at once
 */
export async function checkVoters(
  reconciler: Pick<Reconciler, 'ask'>,
  change: VoterChange,
  reachable: (id: NodeId) => boolean,
): Promise<Obstacle | { readonly ready: readonly NodeId[] }> {
  const { voters, to } = change
  const leaving = voters.filter((id) => !to.includes(id))
  const added = to.filter((id) => !voters.includes(id))
  if (leaving.length + added.length === 0) return { ready: voters }
  const problems = new Map<NodeId, Problem>()
  const ask = async (id: NodeId): Promise<void> => {
    const problem = reachable(id) ? await problemOf(reconciler, id, change) : 'silent'
    if (problem !== undefined) problems.set(id, problem)
  }
  const lags = (id: NodeId): boolean => problems.has(id)
  const fails = (id: NodeId): boolean => lags(id) && problems.get(id) !== 'behind'
  const waitFor = (id: NodeId): Obstacle => waitingFor(id, problems.get(id) as Problem)
  await Promise.all(to.map(ask))
  if (lackMajority(to, fails)) return waitFor(to.find(fails) as NodeId)
  const weak = added.find(fails) ?? (lackMajority(to, lags) ? to.find(lags) : undefined)
  if (weak !== undefined) {
    await Promise.all(leaving.map(ask))
    if (!leaving.every(fails)) return waitFor(weak)
  }
  return { ready: voters.filter((id) => to.includes(id) && !lags(id)) }
}

/** The obstacle while a move needs a replica that does not count. */
export function waitingFor(host: NodeId, problem: Problem): Obstacle {
  const cause = `the replica on host ${host} ${CAUSES[problem]}`
  return { cause, isCopying: problem === 'joining' }
}

/** Asks a replica why it does not count as a working voter; `undefined` if it counts. */
export async function problemOf(
  reconciler: Pick<Reconciler, 'ask'>,
  host: NodeId,
  { shard, voters, appliedIndex }: Omit<VoterChange, 'to'>,
): Promise<Problem | undefined> {
  const request = { op: 'progress', shard, appliedIndex, isVoter: voters.includes(host) } as const
  try {
    const answer = await reconciler.ask(host, request, SHORT_ANSWER_MS)
    return (JSON.parse(decodeUtf8(answer)) as ReplicaProgress).problem
  } catch {
    return 'silent'
  }
}
