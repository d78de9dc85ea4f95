// The map does not record who founded the shards of a new store, so a host takes that from its options.
import type { NodeId, ShardId } from '@quorate/core'
import type { ShardMap } from './shard-map.ts'

/**
 * The first voters of a shard that the store began with. None if `replicas` has changed since: the options then name other
 * voters, which would be a second group.
 *
 * @param initial - the map that this host's options give
 */
export function firstVoters(initial: ShardMap, map: ShardMap, shard: ShardId): readonly NodeId[] {
  const hasChanged = map.replicas !== undefined && map.replicas !== initial.replicas
  return hasChanged ? [] : (initial.shards[shard]?.voters ?? [])
}
