// The sizes of the shards of custom stores, summed by host. A host that lags or is down counts with what it will hold
// once it has caught up.
import type { NodeId, ShardId } from '@quorate/core'
import { liveSets, shardsOfSet } from '../map/shards.ts'
import type { ShardMap, ShardPlacement } from '../protocol/shard-map.ts'
import { isStoreSet } from './store-report.ts'

interface SizedShard {
  readonly held: ShardPlacement
  bytes: number
}

export class StoreSizes {
  /** By their number in the map. */
  shards: ReadonlyMap<ShardId, SizedShard> = new Map()
  readonly #totals = new Map<NodeId, number>()

  /** Follows the shard map, and keeps the known sizes. */
  install(placement: ShardMap): void {
    const before = this.shards
    const placed = liveSets(placement)
      .filter(isStoreSet)
      .flatMap((set) => shardsOfSet(set))
    this.shards = new Map(placed.map(([shard, held]) => [shard, { held, bytes: 0 }]))
    this.#totals.clear()
    for (const [shard, { bytes }] of before) this.set(shard, bytes)
  }

  /** Records a size, and returns the growth. Shards of other sets are ignored. */
  set(shard: ShardId, bytes: number): number {
    const sized = this.shards.get(shard)
    if (sized === undefined) return 0
    const growth = bytes - sized.bytes
    sized.bytes = bytes
    for (const host of sized.held.voters) this.#totals.set(host, this.bytesOn(host) + growth)
    return growth
  }

  bytesOn(host: NodeId): number {
    return this.#totals.get(host) ?? 0
  }

  votersOf(shard: ShardId): readonly NodeId[] {
    return this.shards.get(shard)?.held.voters ?? []
  }
}
