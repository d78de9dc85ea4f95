// The sizes of the shards of custom stores, summed by host. A host that lags or is down counts with what it will hold
// once it has caught up.
import type { NodeId, ShardId } from '@quorate/core'
import { liveSets, shardsOfSet } from '../map/shards.ts'
import type { ShardMap, ShardPlacement } from '../protocol/shard-map.ts'
import { isStoreSet } from './store-report.ts'

interface SizedShard {
  readonly store: string
  readonly held: ShardPlacement
  bytes: number
}

export class StoreSizes {
  /** By their number in the map. */
  shards: ReadonlyMap<ShardId, SizedShard> = new Map()
  /** The bytes that each host holds in memory. */
  readonly #totals = new Map<NodeId, number>()
  readonly #isOnDisk: (host: NodeId, store: string) => boolean

  /** @param isOnDisk - call {@link recount} when its results change */
  constructor(isOnDisk: (host: NodeId, store: string) => boolean) {
    this.#isOnDisk = isOnDisk
  }

  /** Follows the shard map, and keeps the known sizes. */
  install(placement: ShardMap): void {
    const before = this.shards
    const placed = liveSets(placement)
      .filter(isStoreSet)
      .flatMap((set) => shardsOfSet(set).map(([shard, held]) => ({ store: set.name, shard, held })))
    this.shards = new Map(
      placed.map(({ shard, ...sized }) => [
        shard,
        { ...sized, bytes: before.get(shard)?.bytes ?? 0 },
      ]),
    )
    this.recount()
  }

  recount(): void {
    this.#totals.clear()
    for (const sized of this.shards.values()) this.#add(sized, sized.bytes)
  }

  /** Records a size, and returns the growth. Shards of other sets are ignored. */
  set(shard: ShardId, bytes: number): number {
    const sized = this.shards.get(shard)
    if (sized === undefined) return 0
    const growth = bytes - sized.bytes
    sized.bytes = bytes
    this.#add(sized, growth)
    return growth
  }

  bytesOn(host: NodeId): number {
    return this.#totals.get(host) ?? 0
  }

  votersOf(shard: ShardId): readonly NodeId[] {
    return this.shards.get(shard)?.held.voters ?? []
  }

  /** Whether a host keeps a shard on disk, or would. */
  isOnDisk(host: NodeId, shard: ShardId): boolean {
    return this.#isOnDisk(host, this.shards.get(shard)?.store ?? '')
  }

  #add({ store, held }: SizedShard, bytes: number): void {
    for (const host of held.voters)
      if (!this.#isOnDisk(host, store)) this.#totals.set(host, this.bytesOn(host) + bytes)
  }
}
