// Changes the hosts of the map's group, on its leader: new hosts catch up as learners, the voters
// change, and the map records it. `shard-mover.ts` explains the steps. Here the membership and the map share one log,
// which orders a cancellation and a change of the voters.
import type { NodeId, Replica, ShardId } from '@quorate/core'
import { THE_MAP } from '../protocol/admin.ts'
import type { PlacementChange } from '../protocol/map-changes.ts'
import type { MapMove, ShardMap } from '../protocol/shard-map.ts'
import { planMap, planMapShrink } from '../plan/map-planner.ts'
import type { MapPlanOptions } from '../plan/map-planner.ts'
import type { Reconciler } from '../reconcile/reconciler.ts'
import { STEP_TIMEOUT_MS } from './context.ts'
import { hasPromoted, targetOf } from './move-target.ts'
import { UNCOMMITTED, catchingUp } from './stuck-moves.ts'
import type { Obstacle } from './stuck-moves.ts'
import type { Successors } from './successors.ts'
import { checkVoters, shouldAbandon } from './working-voters.ts'

/** What replacements are made with. */
export interface MapRebalancerContext {
  /** Asks other hosts. */
  readonly reconciler: Reconciler
  /** This host's replica of the map's group; it leads. */
  readonly replica: Replica
  /** A new replica becomes a voter once it lacks at most this many entries. */
  readonly lagEntriesMax: number
  /** How many hosts should hold the map. */
  readonly asked: number
  /** The replication factor: the group does not shrink below it. */
  readonly replicas: number
  /** Reachable hosts whose replica of the map has stopped permanently. */
  readonly stopped: ReadonlySet<NodeId> | undefined
  /** Runs a planner on the current map and the current state of the hosts, unless moves are paused. */
  plan<Plan>(
    planner: (placement: ShardMap, options: MapPlanOptions) => Plan | undefined,
  ): Promise<Plan | undefined>
  /** Whether a host is reachable and not stalled. */
  works(id: NodeId): boolean
  /** Whether a new replica of the map hangs on a host. */
  hangs(id: NodeId): boolean
  /** Ends current work. */
  readonly signal: AbortSignal
  /** Whether a host can be reached. */
  reachable(id: NodeId): boolean
  /** Possible successors of the leader. */
  readonly successors: Successors
  /** The last move of each group whose cancellation was proposed; it may still take effect. */
  readonly cancelled: Map<ShardId, number>
  change(command: PlacementChange): Promise<void>
}

/** Plans a necessary replacement, or continues the current one as far as possible. */
export async function rebalanceMap(
  context: MapRebalancerContext,
  placement: ShardMap,
  dead: ReadonlySet<NodeId>,
): Promise<Obstacle | void> {
  const { map, paused } = placement
  if (map?.move !== undefined) return step(context, map.hosts, map.move, dead, placement.hosts)
  const { asked, replicas, plan } = context
  if (!paused && (await cordonUnlisted(context, placement, dead))) return
  const planned = await plan((current, options) =>
    planMap(current, { ...options, asked, replicas }),
  )
  if (planned === undefined) {
    await removeStrays(context)
    return shrink(context)
  }
  if (planned.to.some((id) => placement.hosts[id] === undefined)) return
  await context.change({ type: 'map-plan', ...planned })
}

/** Removes hosts that are draining or in a crowded zone, if no other host can replace them. */
async function shrink({ replicas, change, plan }: MapRebalancerContext): Promise<void> {
  const planned = await plan((placement, options) =>
    planMapShrink(placement, { ...options, replicas }),
  )
  if (planned !== undefined) await change({ type: 'map-shrink', ...planned })
}

/**
 * A host that only `mapHosts` names is replaced like a drained one, and the map refuses a plan that keeps it. So wherever more
 * than one host would leave, the unlisted ones that are reached are cordoned first: they keep the map and get no shards.
 *
 * @returns whether the map lists one of them now
 */
async function cordonUnlisted(
  { reconciler, replica, reachable, stopped }: MapRebalancerContext,
  { map, hosts }: ShardMap,
  dead: ReadonlySet<NodeId>,
): Promise<boolean> {
  const leaves = (id: NodeId): boolean =>
    (hosts[id] ?? 'draining') === 'draining' || dead.has(id) || stopped?.has(id) === true
  const leaving = map?.hosts.filter(leaves) ?? []
  if (leaving.length < 2) return false
  // As an operator's order: where there are users, the host has to promise to check its clients.
  const order = (id: NodeId): Promise<unknown> => {
    const command = { type: 'host', id, state: 'cordoned' } as const
    const request = { op: 'change', command, ifUnlisted: true } as const
    return reconciler.ask(replica.id, request, STEP_TIMEOUT_MS)
  }
  const unlisted = leaving.filter((id) => hosts[id] === undefined && reachable(id))
  const results = await Promise.allSettled(unlisted.map(order))
  return results.some(({ status }) => status === 'fulfilled')
}

/** A learner that joined after its move was abandoned belongs to no move. */
async function removeStrays({ replica, signal }: MapRebalancerContext): Promise<void> {
  const { voters, learners, outgoing, version } = replica.consensus().membership
  if (outgoing.length > 0 || learners.length === 0) return
  const options = { timeoutMs: STEP_TIMEOUT_MS, signal, expectedVersion: version }
  await replica.changeMembership({ voters, learners: [] }, options)
}

async function step(
  context: MapRebalancerContext,
  named: readonly NodeId[],
  planned: MapMove,
  dead: ReadonlySet<NodeId>,
  hosts: ShardMap['hosts'],
): Promise<Obstacle | void> {
  const { replica, reconciler, change, lagEntriesMax, reachable, successors, signal } = context
  const { membership, peers, commitIndex, appliedIndex, epoch } = replica.consensus()
  const { voters, learners, outgoing, version } = membership
  if (outgoing.length > 0) return UNCOMMITTED
  const within = { timeoutMs: STEP_TIMEOUT_MS, signal }
  const options = { ...within, expectedVersion: version }
  const isLost = (id: NodeId): boolean => dead.has(id) || context.stopped?.has(id) === true
  const moving = { named, to: planned.to, voters }
  const move = { ...planned, to: targetOf(moving, isLost) }
  const missing = move.to.filter((id) => !voters.includes(id))
  const isCancelled = context.cancelled.get(THE_MAP) === move.id
  const isOpen = (missing.length > 0 || voters.length > move.to.length) && !hasPromoted(moving)
  const cannotCatchUp = (id: NodeId): boolean =>
    (hosts[id] === 'draining' && !reachable(id)) || context.hangs(id)
  const hasCause = shouldAbandon(move, voters, {
    isDown: (id) => isLost(id) || !context.works(id),
    isOut: (id) => isLost(id) || (!named.includes(id) && cannotCatchUp(id)),
  })
  if (isOpen && (isCancelled || hasCause)) {
    const kept = learners.filter((id) => !missing.includes(id))
    if (kept.length < learners.length) {
      await replica.changeMembership({ voters, learners: kept }, options)
    }
    context.cancelled.set(THE_MAP, move.id)
    return change({ type: 'map-cancel', move: move.id })
  }
  for (const id of missing) await reconciler.ask(id, { op: 'prepare-map' }, STEP_TIMEOUT_MS)
  // Another leader may have cancelled the move meanwhile, without a change of the members.
  const isDeposed = (): boolean => replica.consensus().epoch !== epoch
  if (isDeposed()) return
  if (missing.some((id) => !learners.includes(id))) {
    const all = [...new Set([...learners, ...missing])]
    await replica.changeMembership({ voters, learners: all }, options)
    return
  }
  const behind = (id: NodeId): number => {
    const matched = peers.find((peer) => peer.id === id)?.matchIndex ?? 0
    return matched === 0 ? Number.POSITIVE_INFINITY : commitIndex - matched
  }
  const lagging = missing.find((id) => behind(id) > lagEntriesMax)
  if (lagging !== undefined) return catchingUp(lagging)
  const next = { shard: THE_MAP, voters, to: move.to, appliedIndex }
  const checked = await checkVoters(reconciler, next, reachable)
  if ('cause' in checked) return checked
  if (isDeposed()) return
  if (!move.to.includes(replica.id)) {
    // If the leader itself is replaced, it first transfers leadership, and the next leader
    // continues; if no other host can lead, it is removed anyway.
    const stays = successors.next(THE_MAP, move, checked.ready)
    if (stays !== undefined) {
      const options = { ...within, waitUntilReady: true }
      return successors.transfer(stays, () => replica.transferLeadership(stays, options))
    }
  }
  if (missing.length > 0 || voters.length !== move.to.length || learners.length > 0) {
    await replica.changeMembership({ voters: move.to, learners: [] }, options)
  }
  await change({ type: 'map-complete', move: move.id })
}
