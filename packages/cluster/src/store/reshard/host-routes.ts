// Maps the keys of a custom store to shards, according to this host's copy of the shard map.
import { isQuorateError } from '@quorate/core'
import type { Clock, ShardId } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'
import type { Cluster } from '../../api/cluster.ts'
import { isSetShard, liveSets, shardNumber } from '../../map/shards.ts'
import { isInLayout, reshardsOf } from '../../protocol/reshard.ts'
import type { Reshard } from '../../protocol/reshard.ts'
import type { ShardMap } from '../../protocol/shard-map.ts'
import { Layouts, routingVersion } from '../../routing/layouts.ts'
import type { LocalSets } from '../../sets/local-sets.ts'
import type { KeyRoutes } from './routes.ts'

const RELEARN_MS = 1_000

/**
 * Finds the shard for each key of one store.
 *
 * Shards are numbered in two ways. The shard map gives every shard a cluster-wide number. Clients
 * and this class number the store's original shards from 0, and use the cluster-wide number only
 * for shards added by a reshard.
 */
export class HostRoutes implements KeyRoutes {
  readonly clock: Clock
  readonly #cluster: Cluster
  readonly #sets: LocalSets
  readonly #name: string
  #map: ShardMap | undefined
  #layouts: Layouts | undefined
  /** The number that the store's original shard 0 has in the shard map. */
  #first = Number.NaN
  #relearning: Promise<void> | undefined

  constructor(cluster: Cluster, name: string) {
    this.clock = cluster.host.clock
    this.#cluster = cluster
    this.#sets = (cluster as Cluster & { readonly localSets: LocalSets }).localSets
    this.#name = name
  }

  /** This host's copy of the shard map. Each change yields a new object. */
  get map(): ShardMap {
    return this.#sets.placement
  }

  layouts(): Layouts | undefined {
    if (this.#map !== this.map) this.#install(this.map)
    return this.#layouts
  }

  relearn(): Promise<void> {
    return (this.#relearning ??= this.#poll().finally(() => (this.#relearning = undefined)))
  }

  /** Converts the number that clients use for a shard to its number in the shard map. */
  numberOf(shard: ShardId): ShardId {
    this.layouts()
    return isSetShard(shard) ? shard : this.#first + shard
  }

  /** Whether the shard set with the ID `set` was created by a reshard of this store. */
  isAdded(set: number): boolean {
    return this.layouts()?.reshards.some(({ to }) => isInLayout(to, shardNumber(set, 0))) === true
  }

  #install(map: ShardMap): void {
    const [first, ...later] = reshardsOf(map, this.#name)
    this.#map = map
    this.#first =
      first?.from.first ?? shardNumber(liveSets(map, `store-${this.#name}`)[0]?.id ?? 0, 0)
    if (first === undefined) return void (this.#layouts = undefined)
    const reshards: Reshard[] = [{ ...first, from: { ...first.from, first: 0 } }, ...later]
    if (routingVersion(reshards) !== this.#layouts?.version) this.#layouts = new Layouts(reshards)
  }

  async #poll(): Promise<void> {
    const [seen, untilMs] = [this.layouts(), this.clock.now() + RELEARN_MS]
    for (let polls = 0; this.layouts() === seen && this.clock.now() < untilMs; polls++) {
      if (polls > 0) await sleep(this.clock, backoffMs(polls >> 1, 5, 100))
      await this.#cluster.refresh({ timeoutMs: RELEARN_MS }).catch((error: unknown) => {
        if (isQuorateError(error, 'CLOSED')) throw error
      })
    }
  }
}
