// The first voters of the shards that a store began with, which a host needs if it starts for the first time long after.
import type { NodeId, ShardId } from '@quorate/core'
import type { ShardMap, ShardPlacement } from '../protocol/shard-map.ts'

/** A shard in its next epoch, from which on its voters may not be the first ones. */
export function inNextEpoch(held: ShardPlacement): ShardPlacement {
  const next = { ...held, epoch: held.epoch + 1 }
  return held.epoch === 1 && held.founders === undefined
    ? { ...next, firstVoters: held.voters }
    : next
}

/**
 * The first voters of a shard that the store began with. The map decides: changed options would create a second group, or make
 * a first voter give up its vote. If a later epoch of the map does not record them, only the options know them, provided that
 * `replicas` is unchanged. Otherwise there are none, and a late voter joins.
 *
 * @param initial - the map that this host's options give
 */
export function firstVoters(initial: ShardMap, map: ShardMap, shard: ShardId): readonly NodeId[] {
  const held = map.shards[shard]
  if (held?.epoch === 1) return held.voters
  const hasChanged = map.replicas !== undefined && map.replicas !== initial.replicas
  return held?.firstVoters ?? (hasChanged ? [] : (initial.shards[shard]?.voters ?? []))
}
