// Rewrites the sets and the shard map of a stopped host according to a recovery plan.
import type { GroupId, NodeId, StateMachine } from '@quorate/core'
import { compareIds } from '@quorate/core'
import type { OfflineGroups } from '@quorate/runtime'
import { withMissedReshards } from '../identity/missed-reshards.ts'
import { MAP_VERSIONS_PER_GENERATION, withRecoveredSets } from '../map/recovered-sets.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'

/** The placement of the shard map and its sets after a recovery. */
export interface MapRecoveryPlan {
  /** Counts the recoveries of the cluster, from 1. */
  readonly generation: number
  /** The surviving hosts. */
  readonly hosts: readonly NodeId[]
  /** The only voter of the shard map. */
  readonly map: NodeId
  /** Each group of a set, with its only voter. */
  readonly sets?: readonly (readonly [GroupId, NodeId])[] | undefined
  /** The committed reshards that the survivors know of. */
  readonly reshards?: readonly Reshard[] | undefined
}

/**
 * Makes this host the only voter of its groups in the plan, and deletes its other replicas. Safe to retry.
 *
 * @param recoveredMap - called only if this host keeps the shard map
 */
export async function applyMapPlan(
  groups: OfflineGroups,
  mapGroup: GroupId,
  plan: MapRecoveryPlan,
  recoveredMap: () => Promise<StateMachine>,
): Promise<void> {
  for (const [group, host] of plan.sets ?? []) {
    await (host === groups.host ? groups.force(group) : groups.storage.drop(group))
  }
  if (plan.map !== groups.host) return groups.storage.drop(mapGroup)
  const machine = await recoveredMap()
  await groups.force(mapGroup, { snapshot: () => machine.snapshot() })
}

/** The shard map in which the survivors are the whole cluster. The caller places the shards of the keys. */
export function recoveredPlacement(old: ShardMap, plan: MapRecoveryPlan): ShardMap {
  const placement: ShardMap = {
    ...withMissedReshards(old, plan.reshards ?? []),
    version: plan.generation * MAP_VERSIONS_PER_GENERATION,
    hosts: Object.fromEntries(plan.hosts.toSorted(compareIds).map((id) => [id, 'active'])),
    map: { hosts: [plan.map] },
    paused: false,
  }
  return withRecoveredSets(placement, new Map(plan.sets))
}
