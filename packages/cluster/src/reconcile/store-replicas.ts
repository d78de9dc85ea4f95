// When a host may bootstrap, join and drop the store's own shards, whose first placement comes from its options.
import type { NodeId, ShardId } from '@quorate/core'
import { firstVoters } from '../map/first-voters.ts'
import { isMapHost } from '../map/map-group.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { LocalMap, ReconcilerContext, ReconcilerHooks } from './context.ts'
import { LocalReplicas } from './local-replicas.ts'
import type { ReplicaState } from './local-replicas.ts'
import { FETCH_TIMEOUT_MS } from './map-follower.ts'
import type { MapFollower } from './map-follower.ts'
import type { MapReplica } from './map-replica.ts'

/** This host's replicas of the store's own shards. */
export class StoreReplicas extends LocalReplicas {
  readonly #mapReplica: MapReplica
  readonly #hooks: ReconcilerHooks
  #sweep: 'due' | 'queued' | 'done' = 'due'

  constructor(
    context: ReconcilerContext,
    follower: MapFollower,
    mapReplica: MapReplica,
    hooks: ReconcilerHooks,
  ) {
    super(context, follower)
    this.#mapReplica = mapReplica
    this.#hooks = hooks
  }

  /** Retries unfinished work. */
  poll(): void {
    const { placement } = this.follower
    // Other hosts reconcile after the quorum read of each poll.
    if (this.context.map() !== undefined && this.hasWork) this.reconcile()
    if (this.context.loss.hasGrown(placement)) this.enqueue(() => this.#recordShards())
    if (this.#sweep === 'done' && this.#mapReplica.isOrphaned) this.#sweep = 'due'
    if (this.#sweep !== 'due') return
    this.#sweep = 'queued'
    this.enqueue(async () => {
      try {
        this.#sweep = (await this.#dropOrphans()) ? 'done' : 'due'
      } catch (error) {
        this.#sweep = 'due'
        this.context.store.host.logger.debug({ error }, 'orphaned replicas are not dropped yet')
      }
    })
  }

  protected shards(placement: ShardMap): readonly ShardId[] {
    return [...placement.shards.keys()]
  }

  protected observed(shard: ShardId): ReplicaState | undefined {
    const { store } = this.context
    if (store.hasFailed(shard)) return 'stopped'
    return store.replica(shard) === undefined ? undefined : 'running'
  }

  /**
   * Opens a replica. Without stored data, it either bootstraps its group with the initial members,
   * or joins without members and waits for the leader, as the target of a move does.
   *
   * Bootstrapping needs a confirmed map. Example: a shard began on a, b and c, and has moved to d,
   * e and f. If a and b acted on the first map, they would form a majority of a second, empty
   * group, and report existing keys as missing. A host that may have lost its replica never
   * bootstraps either, because it has forgotten its votes; see `loss.ts`.
   */
  protected async start(shard: ShardId): Promise<ReplicaState> {
    const { store, loss, waitsForMap, startReplica } = this.context
    const isStored = store.host.stores(store.group(shard))
    // The next start may open the replica without a map, and must know then whether clients have to
    // sign in.
    if (!isStored) await this.#hooks.beforeCreate?.()
    // A newer map may have come meanwhile.
    if (!this.wants(shard)) return this.stateOf(shard)
    const { placement, isConfirmed } = this.follower
    const founders = this.#initialMembers(shard)
    const wouldCreate = founders !== undefined && !isStored
    if (!isConfirmed && (wouldCreate || waitsForMap)) return 'awaiting-map'
    const members = loss.mayHaveHeld(shard, placement) ? undefined : founders
    await startReplica(shard, members, placement.shards[shard]?.founders !== undefined)
    return 'running'
  }

  /**
   * The initial members of a shard's group, if this host is one of them and has been a member ever
   * since: the others accept it even if it was down when they began. A host that left the shard and
   * has returned must join instead, because it deleted its votes with its first replica.
   */
  #initialMembers(shard: ShardId): readonly NodeId[] | undefined {
    const { initial, store } = this.context
    const held = this.follower.placement.shards[shard]
    const { id } = store.host
    // The options may name a host that only a move brings to the shard.
    if (held?.voters.includes(id) !== true) return undefined
    const first = held.founders ?? firstVoters(initial, this.follower.placement, shard)
    return first.includes(id) && held.left?.includes(id) !== true ? first : undefined
  }

  /**
   * Deletes a replica that has moved away. That cannot be undone, so it takes three steps:
   *
   * 1. Read the map from a quorum again, because a newer move may have brought the shard back.
   * 2. If this host has a replica of the map, require that it has applied that version, and take a
   *    snapshot of it. A restart then cannot begin with a map that still has the shard here.
   * 3. Stop serving the shard, and delete its data.
   *
   * If a check fails, the state stays as it is, and a later pass tries again.
   */
  protected async drop(shard: ShardId): Promise<ReplicaState> {
    // An unconfirmed map may be older than the replica.
    if (!this.follower.isConfirmed) return this.stateOf(shard)
    const { store } = this.context
    const map = this.context.map()
    const confirmed = await this.follower.fetch({ timeoutMs: FETCH_TIMEOUT_MS }, false)
    if (this.wants(shard, confirmed) || isBehind(map, confirmed)) return this.stateOf(shard)
    await map?.replica.takeSnapshot()
    store.remove(shard)
    await this.context.dropReplica(shard)
    store.dropped(shard)
    return 'absent'
  }

  /** The sweep after a start: drops replicas that moved away while the host was down. Resolves with whether it is complete. */
  async #dropOrphans(): Promise<boolean> {
    const { store, loss } = this.context
    const map = this.context.map()
    const confirmed = await this.follower.fetch({ timeoutMs: FETCH_TIMEOUT_MS })
    if (isBehind(map, confirmed)) return false
    // A full disk refuses the record; the drops below may free space for the next attempt.
    let isComplete = await loss.hasEnded(this.wanted(confirmed), confirmed).catch(() => false)
    await map?.replica.takeSnapshot()
    if (!isMapHost(confirmed, store.host.id)) await this.#mapReplica.dropOrphan()
    for (const shard of confirmed.shards.keys()) {
      if (this.follower.isClosed) return false
      if (this.isLeftToPass(shard) || !store.host.stores(store.group(shard))) continue
      // A wanted replica may still move away before it is opened.
      if (this.wants(shard, confirmed)) isComplete = false
      else await this.context.dropReplica(shard)
    }
    return isComplete
  }

  async #recordShards(): Promise<void> {
    if (this.follower.isClosed) return
    const { loss, store } = this.context
    await loss.record(this.wanted(), this.follower.placement).catch((error: unknown) => {
      store.host.logger.warn({ error }, 'this host has not recorded which shards it has')
    })
  }
}

/** A host must store the map that removes a replica before dropping it. Otherwise a restart would create the shard again. */
function isBehind(map: LocalMap | undefined, confirmed: ShardMap): boolean {
  return map !== undefined && confirmed.version > map.machine.placement.version
}
