// The map does not keep who founded the shards of a new store, so a host takes that from its options where it can.
import type { NodeId, ShardId } from '@quorate/core'
import type { ShardMap } from './shard-map.ts'

/**
 * The first voters of a shard that the store began with. If `replicas` has changed since, the options name other voters,
 * which would be a second group. The map has the first ones until the shard's second epoch; after that its group has
 * begun, and a late voter joins it.
 *
 * @param initial - the map that this host's options give
 */
export function firstVoters(initial: ShardMap, map: ShardMap, shard: ShardId): readonly NodeId[] {
  const hasChanged = map.replicas !== undefined && map.replicas !== initial.replicas
  const held = (hasChanged ? map : initial).shards[shard]
  return held?.epoch === 1 ? held.voters : []
}
