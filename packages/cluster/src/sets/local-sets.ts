// What one host knows and runs of sets: registered kinds and services, open replicas, and routes to leaders. It exists
// before the host has decided how to start, so that stores can register at once.
import { createEmitter } from '@quorate/core/internal'
import type { GroupId, NodeId, ShardId } from '@quorate/core'
import type { Emitter } from '@quorate/core/internal'
import type { KvDatabase } from '@quorate/runtime/internal'
import type { ClusterService } from '../api/cluster.ts'
import type { OpenShard, ShardCallOptions, ShardKind, ShardSet } from '../api/sets.ts'
import type { OperationStatus } from '../api/status.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import {
  groupOfShard,
  groupsOf,
  holdersOf,
  indexInSet,
  placementOf,
  setOf,
  setShards,
} from '../map/shards.ts'
import { memoized } from '../memoized.ts'
import type { ReshardCheck } from '../protocol/admin.ts'
import type { PlacedSet, ShardMap, ShardPlacement } from '../protocol/shard-map.ts'
import type { GroupRoute } from '../rpc/call-spec.ts'
import { Operations } from './operations.ts'
import { SetMonitor } from './set-monitor.ts'
import { StoreQuota } from './store-quota.ts'
import type { StoreQuotaOptions } from './store-quota.ts'
import type { StoreReport } from './store-report.ts'

/** A replica of a set on this host. */
export interface LocalShard {
  readonly kind: string
  readonly opened: OpenShard
}

/** A set as its kind sees it. */
export const describeSet: (set: PlacedSet) => ShardSet = memoized(
  ({ id, kind, name, shards, replicas, settings }: PlacedSet) => ({
    id,
    kind,
    name,
    shards: shards.length,
    replicas,
    settings,
  }),
)

/** The sets of one host. */
export class LocalSets {
  readonly kinds: Map<string, ShardKind> = new Map()
  /** Deletes what a kind that this host no longer runs keeps outside the logs, by the name of the kind. */
  readonly formerKinds: Map<string, Pick<ShardKind, 'drop'>> = new Map()
  readonly services: Map<string, ClusterService> = new Map()
  /** The replicas that run or have stopped, by their number in the map. */
  readonly open: Map<ShardId, LocalShard> = new Map()
  /** The monitors of the custom stores that run here. */
  readonly stores: Set<{
    report(): StoreReport
    operations(): readonly OperationStatus[]
    measure(): void
    isIndexing(shard: ShardId): boolean
  }> = new Set()
  /** By the name of a custom store that runs here. */
  readonly reshardChecks: Map<string, () => ReshardCheck> = new Map()
  /** Sends a request to the leader of a shard, or to one host. The cluster sets it. */
  call!: (shard: ShardId, payload: Uint8Array, options: ShardCallOptions) => Promise<Uint8Array>
  /** The defaults for the stores with `perKey` that are hosted from now on. Tests set them, to run one scenario in both modes. */
  databaseOptions: { readonly database?: KvDatabase; readonly databaseCacheBytes?: number } = {}
  readonly quota: StoreQuota
  readonly operations: Operations
  readonly events: Emitter<{ change: undefined }>
  readonly store: PlacedStore
  readonly #routes = new Map<ShardId, GroupRoute>()
  #monitor: SetMonitor | undefined
  #placement: ShardMap = { version: 0, shards: [], hosts: {}, paused: false }
  #isConfirmed = false

  constructor(store: PlacedStore, quota: StoreQuotaOptions = {}) {
    this.quota = new StoreQuota(store, quota)
    this.operations = new Operations(store.host.clock)
    this.store = store
    this.events = createEmitter(store.host.logger)
  }

  /** This host's copy of the map; empty, with version 0, until it has one. */
  get placement(): ShardMap {
    return this.#placement
  }

  /** Whether this host has read the map from a quorum since it started. */
  get isConfirmed(): boolean {
    return this.#isConfirmed
  }

  /** Asks the hosts for a feature now, and returns a function that tells whether all had it when they were last seen. */
  followFeature(feature: string): () => boolean {
    const { features } = this.store
    const hosts = (): readonly string[] => Object.keys(this.#placement.hosts)
    features.learn(feature, hosts()).catch(() => {})
    return () => features.allHad(feature, hosts())
  }

  /** Follows a map; returns whether it has another version. */
  install(placement: ShardMap): boolean {
    const isNew = placement.version !== this.#placement.version
    this.#placement = placement
    if (!isNew) return false
    this.quota.install(placement)
    for (const shard of this.#routes.keys())
      if (setOf(placement, shard) === undefined) this.#routes.delete(shard)
    this.events.emit('change', undefined)
    return true
  }

  /** Notes a quorum read of the map; returns whether it is the first. */
  confirm(): boolean {
    if (this.#isConfirmed) return false
    this.#isConfirmed = true
    this.events.emit('change', undefined)
    return true
  }

  /** The replica of a shard, unless it has stopped. */
  running(shard: ShardId): OpenShard | undefined {
    const opened = this.open.get(shard)?.opened
    return opened?.replica.status === 'open' ? opened : undefined
  }

  /** The shards that this host leads. */
  led(): readonly ShardId[] {
    return [...this.open.keys()].filter(
      (shard) => this.running(shard)?.replica.consensus().role === 'leader',
    )
  }

  /** The route to a shard. Its members follow the map, also during a call. */
  route(shard: ShardId): GroupRoute {
    const route = this.#routes.get(shard) ?? this.#newRoute(shard)
    const leader = this.running(shard)?.replica.consensus().leader
    // A hibernating replica does not notice the loss of its leader.
    if (leader !== undefined && leader !== route.failed) route.leader = leader
    return route
  }

  /** Whether a group belongs to a set. */
  owns(group: GroupId): boolean {
    return this.#placement.sets?.some((set) => groupsOf(set).has(group)) === true
  }

  /** Whether every replica that the map places on this host runs and follows a leader. */
  hasCaughtUp(host: NodeId): boolean {
    return setShards(this.#placement).every(([shard, { voters }]) => {
      if (!voters.includes(host)) return true
      if (this.running(shard)?.hasCaughtUp?.() === false) return false
      const status = this.running(shard)?.replica.consensus()
      return status?.leader !== undefined && status.isJoining !== true
    })
  }

  /** Updates the metrics of sets. `failed`: the shards that this host should serve and cannot. */
  measure(failed: readonly ShardId[]): void {
    this.#monitor ??= new SetMonitor(this.store)
    this.#monitor.update(this, failed)
    for (const store of this.stores) store.measure()
    this.quota.tick()
  }

  #newRoute(shard: ShardId): GroupRoute {
    const held = (): ShardPlacement =>
      placementOf(this.#placement, shard) ?? { epoch: 0, voters: [] }
    const set = setOf(this.#placement, shard)
    const route = {
      shard: indexInSet(shard),
      group: set && groupOfShard(set, shard),
      epoch: 0,
      leader: undefined,
      get members() {
        return holdersOf(held())
      },
    }
    this.#routes.set(shard, route)
    return route
  }
}
