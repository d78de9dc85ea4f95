// The shard map that a store bootstraps with.
import type { ShardMap } from '@quorate/cluster'
import { hostTable } from '@quorate/cluster/internal'
import { compareIds } from '@quorate/core'
import type { NodeId, Partitioner } from '@quorate/core'
import { rangeJson } from '../../machine/key-range.ts'
import { hostsOf, shardsOf } from '../../replica/initial-placement.ts'

/** The placement of a new store, as a partitioner has it. */
export function initialShardMap(partitioner: Partitioner, mapHosts: readonly NodeId[]): ShardMap {
  const { version, replicas } = partitioner
  return {
    version,
    replicas,
    shards: shardsOf(partitioner).map(({ owners, range }) => {
      const placed = { epoch: 1, voters: owners.toSorted(compareIds) }
      return range === undefined ? placed : { ...placed, range: rangeJson(range) }
    }),
    hosts: hostTable(hostsOf(partitioner).map((id) => [id, 'active'] as const)),
    paused: false,
    map: { hosts: mapHosts },
  }
}
