// Rewrites the sets of a shard map after quorum loss: each shard restarts from one surviving replica (ADR 56).
import { QuorateError } from '@quorate/core'
import type { GroupId, NodeId } from '@quorate/core'
import type { ShardMap } from '../protocol/shard-map.ts'
import { withRecoveredReshards } from './reshard-changes.ts'
import { pruned } from './set-changes.ts'
import { groupOfShard } from './shards.ts'

/** Each recovery starts the map's version at the next multiple of this, or clients would prefer their outdated routes. */
export const MAP_VERSIONS_PER_GENERATION: number = 2 ** 32

/** Whether the cluster has had a forced recovery. */
export function isRecovered({ version }: ShardMap): boolean {
  return version >= MAP_VERSIONS_PER_GENERATION
}

/**
 * The map with one voter for each shard of a set. `map.hosts` must already be the survivors.
 *
 * @param voters - the only voter of each group
 * @throws QuorateError `INVALID_ARGUMENT` if `voters` lacks a group
 */
export function withRecoveredSets(map: ShardMap, voters: ReadonlyMap<GroupId, NodeId>): ShardMap {
  const sets = map.sets?.map((set) => {
    if (set.deletedFrom !== undefined) return set
    const shards = set.shards.map(({ epoch }, shard) => {
      const group = groupOfShard(set, shard)
      const host = voters.get(group)
      if (host === undefined)
        throw new QuorateError(
          'INVALID_ARGUMENT',
          `the recovery plan must name a host for group "${group}"`,
        )
      // The other survivors delete their files of the shard at their next start.
      return { epoch, voters: [host], left: Object.keys(map.hosts).filter((id) => id !== host) }
    })
    return { ...set, isAdopted: true, shards }
  })
  return withRecoveredReshards(pruned({ ...map, sets }))
}
