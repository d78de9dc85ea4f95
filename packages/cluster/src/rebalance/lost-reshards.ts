// Finds the shards that a reshard has sealed, although a forced recovery has lost every record of that reshard. No shard
// serves their keys until the store is resharded again. `recover` cannot see this, because it does not apply the logs.
import type { ShardId } from '@quorate/core'
import { isRecovered } from '../map/recovered-sets.ts'
import { customStores, newestLayout } from '../map/reshard-changes.ts'
import { shardName } from '../map/shards.ts'
import { isRunning, reshardsOf, subjectOf } from '../protocol/reshard.ts'
import type { ShardLayout } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { RebalancerContext } from './context.ts'
import type { GroupClient } from './group-client.ts'
import type { Obstacle } from './stuck-moves.ts'

const CAUSE =
  'a forced recovery has lost a reshard that had begun, and the keys that it had moved: restore a backup, or reshard again to the same number to serve the other keys'

interface Context extends Pick<RebalancerContext, 'store' | 'map'> {
  readonly groups: GroupClient
  readonly signal: AbortSignal
  /** Whether the cluster has hash shards of keys. */
  readonly hasKeys: boolean
  isSealed(store: string | undefined, shard: ShardId): Promise<boolean>
}

/** The search in one layout. It stops at the first sealed shard. */
interface Search {
  next: ShardId
  isSealed: boolean
}

/** Reads each shard of a recovered cluster once. Each new leader of the map starts again. */
export class LostReshards {
  readonly #context: Context
  /** By the first shard of the layout. */
  readonly #searches = new Map<ShardId, Search>()
  #running: Promise<unknown> | undefined

  constructor(context: Context) {
    this.#context = context
  }

  reset(): void {
    this.#searches.clear()
  }

  /** Continues in the background. */
  resume(): void {
    if (!isRecovered(this.#map)) return
    this.#running ??= this.#searchAll().finally(() => (this.#running = undefined))
  }

  addObstacles(obstacles: Map<string, Obstacle>): void {
    if (this.#searches.size === 0) return
    for (const [store, { first }] of this.#layouts())
      if (this.#searches.get(first)?.isSealed === true)
        obstacles.set(`reshard of ${subjectOf(store)}`, { cause: CAUSE })
  }

  async idle(): Promise<void> {
    await this.#running
  }

  get #map(): ShardMap {
    return this.#context.map.machine.placement
  }

  /** The layouts in which every shard should serve, by store. */
  #layouts(): Map<string | undefined, ShardLayout> {
    const map = this.#map
    const stores = [...(this.#context.hasKeys ? [undefined] : []), ...customStores(map)]
    const layouts = new Map<string | undefined, ShardLayout>()
    for (const store of stores) {
      const layout = newestLayout(map, store)
      if (layout !== undefined && !reshardsOf(map, store).some(isRunning))
        layouts.set(store, layout)
    }
    return layouts
  }

  async #searchAll(): Promise<void> {
    for (const [store, layout] of this.#layouts())
      await this.#context.groups.attempt(() => this.#search(store, layout))
  }

  async #search(store: string | undefined, { first, shards }: ShardLayout): Promise<void> {
    const { groups, map, signal } = this.#context
    const { epoch } = map.replica.consensus()
    const search = this.#searches.get(first) ?? { next: first, isSealed: false }
    this.#searches.set(first, search)
    for (; !search.isSealed && search.next < first + shards; search.next++) {
      if (signal.aborted) return
      groups.requireMapLeader(epoch)
      if (!(await this.#context.isSealed(store, search.next))) continue
      // A reshard may have begun meanwhile.
      await groups.mapReadBarrier()
      if (this.#layouts().get(store)?.first !== first) return
      search.isSealed = true
      const shard = shardName(this.#map, search.next)
      const fields = { alarm: 'reshard-loss', subject: subjectOf(store), shard }
      this.#context.store.host.logger.error(fields, CAUSE)
    }
  }
}
