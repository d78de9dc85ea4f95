// Describes the options of a store as the layout that its host record stores and compares.
import { fingerprint, isRanged, reshardableHash } from '@quorate/cluster/internal'
import type { Layout } from '@quorate/cluster/internal'
import { compareIds, crc32c, encodeUtf8 } from '@quorate/core'
import type { NodeId, Partitioner } from '@quorate/core'
import { hashRing, redisSlotHash } from '@quorate/ring'
import type { ShardTable } from '@quorate/ring'
import { earlierTable } from '../stored-formats/earlier-table.ts'
import type { Store } from '../replica/store.ts'
import { hostsOf, shardsOf } from '../replica/initial-placement.ts'

/** The layout that options describe. `mapHosts` is empty unless the store is managed. */
export function layoutOf(
  consensus: string,
  partitioner: Partitioner,
  mapHosts: readonly NodeId[],
): Layout {
  const placed = shardsOf(partitioner).map(({ owners, range }) => [
    owners.toSorted(compareIds),
    range?.start,
  ])
  return {
    consensus,
    managed: mapHosts.length > 0,
    shards: isRanged(partitioner) ? 'ranges' : partitioner.shards,
    hashing: fingerprint(partitioner),
    replicas: partitioner.replicas,
    members: [...new Set([...hostsOf(partitioner), ...mapHosts])].sort(compareIds),
    mapHosts: mapHosts.toSorted(compareIds),
    placement: crc32c(encodeUtf8(JSON.stringify(placed))),
  }
}

/** The layout that the store's program gives with {@link earlierTable}, and a function that switches to it; `undefined` if it equals `given`. */
export function earlierPlacement(
  store: Store,
  given: Layout,
): { readonly layout: Layout; adopt(): void } | undefined {
  const table = earlierTable(store.partitioner)
  if (table === undefined) return undefined
  const layout = layoutOf(given.consensus, table, given.mapHosts)
  if (layout.placement === given.placement) return undefined
  return { layout, adopt: () => store.useOwnersOf(table) }
}

/** The layout of the store's program with another number of shards, and a function that switches to it; `undefined` if it cannot be resharded. */
export function initialShards(
  store: Store,
  given: Layout,
  shards: number,
): { readonly layout: Layout; adopt(): void } | undefined {
  const table = withShardCount(store.partitioner, shards)
  if (table === undefined) return undefined
  const layout = layoutOf(given.consensus, table, given.mapHosts)
  return { layout, adopt: () => store.useShardsOf(table) }
}

/** The same partitioner with another number of shards; `undefined` if it cannot be resharded. */
export function withShardCount(partitioner: Partitioner, shards: number): ShardTable | undefined {
  const name = reshardableHash(partitioner)
  if (name === undefined) return undefined
  const { members, replicas, zones, version } = partitioner as ShardTable
  const hash = name === 'redis-slot' ? redisSlotHash : undefined
  return hashRing({ members, replicas, zones, version, shards, hash })
}
