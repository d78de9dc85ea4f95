// The shards and hosts with which a partitioner starts a store.
import { isRanged } from '@quorate/cluster/internal'
import { compareIds } from '@quorate/core'
import type { NodeId, Partitioner } from '@quorate/core'
import { rangeOfBytes } from '../machine/key-range.ts'
import type { KeyRange } from '../machine/key-range.ts'

const NO_BYTES = new Uint8Array(0)

/** The initial placement of a shard. */
export interface PlacedShard {
  /** The hosts that should hold it; none if the shard number is unused. */
  readonly owners: readonly NodeId[]
  /** Its keys, if shards are sorted ranges. */
  readonly range?: KeyRange | undefined
}

/** The shards of a partitioner, by number. */
export function shardsOf(partitioner: Partitioner): readonly PlacedShard[] {
  if (!isRanged(partitioner)) {
    return Array.from({ length: partitioner.shards }, (_, shard) => ({
      owners: partitioner.owners(shard),
    }))
  }
  const shards: PlacedShard[] = []
  for (const { shard, start, end, owners } of partitioner.ranges) {
    while (shards.length <= shard) shards.push({ owners: [] })
    const range = rangeOfBytes({ start, end: end ?? NO_BYTES })
    shards[shard] = { owners, range }
  }
  return shards
}

interface WithMembers {
  readonly members?: readonly { readonly id: NodeId }[]
}

/** The hosts of a new store, sorted, including those that have no shard yet. */
export function hostsOf(partitioner: Partitioner): readonly NodeId[] {
  const { members = [] } = partitioner as Partitioner & WithMembers
  const named = members.map(({ id }) => id)
  const owners = shardsOf(partitioner).flatMap((shard) => shard.owners)
  return [...new Set([...named, ...owners])].sort(compareIds)
}
