// The interfaces through which store-wide operations, such as key listings and backups, reach the
// store's shards from one host.
import type { CallOptions, Key, NodeId, ShardId } from '@quorate/core'
import type { Cluster } from '../api/cluster.ts'
import type { ShardCallOptions } from '../api/sets.ts'
import type { Layouts } from '../routing/layouts.ts'
import type { OrderedShard } from './keys/ordered-shard.ts'
import type { KeyRoutes } from './reshard/routes.ts'
import type { StoreSpec } from './spec.ts'

type Send = (shard: ShardId, request: Uint8Array, options: ShardCallOptions) => Promise<Uint8Array>

/** Gives store-wide operations access to one store from this host. */
export interface StoreAccess {
  readonly cluster: Cluster
  readonly spec: StoreSpec
  readonly routes: KeyRoutes
  /**
   * Whether the store's shards have been created. `send` creates the shards if they are missing,
   * and thereby commits the store to a number of shards. To avoid creating the store, call `exists`
   * before `send`.
   */
  exists(options: CallOptions): Promise<boolean>
  /**
   * Sends a request to a shard. Rejects with `CROSS_SHARD` if a reshard has stopped the shard in
   * order to replace it.
   */
  readonly send: Send
  /** Rejects with `NO_SPACE` if shards of the given sizes would exceed the quota of their hosts. */
  checkSizes(
    sizes: readonly (readonly [ShardId, bytes: number])[],
    options: CallOptions,
  ): Promise<void>
}

/** Where a shard runs, as far as this host knows. */
export interface ShardPlace {
  /** The number of the shard in the shard map. */
  readonly number: ShardId
  readonly leader: NodeId | undefined
  /** This host's replica, if it is running. */
  readonly local: OrderedShard | undefined
}

/** What `each` needs in order to group its requests by host. */
export interface EachAccess extends StoreAccess {
  /** Returns `undefined` if only `send` can find the shard. */
  placeOf(shard: ShardId): ShardPlace | undefined
}

/**
 * The part of {@link StoreAccess} that admin requests about timers and records need. This part
 * requires only a clock and limits instead of a whole cluster, so that `testStore` can implement it
 * too.
 */
export interface AdminAccess extends Omit<StoreAccess, 'cluster'> {
  readonly cluster: { readonly host: Pick<Cluster['host'], 'clock' | 'limits'> }
}

/** The part of a shard's replica that is needed to answer an operator's read requests. */
export interface ReadReplica {
  readBarrier(consistency: 'quorum', options: CallOptions): Promise<unknown>
}

/**
 * The shards that serve a store's keys at one moment. This interface identifies a shard by its
 * position in the list of those shards. A reshard gives its new shards new internal numbers, but
 * positions always start at 0. Operators see positions as the shard numbers.
 */
export interface ServingShards {
  readonly shards: number
  shardOf(key: Key): ShardId
  readonly send: Send
  checkSizes(sizes: readonly number[], options: CallOptions): Promise<void>
}

export function servingUnder(
  { spec, send, checkSizes }: AdminAccess,
  layouts: Layouts | undefined,
): ServingShards {
  const { partitioner } = spec
  const shardAt = (position: ShardId): ShardId => layouts?.serving[position] ?? position
  return {
    shards: layouts?.serving.length ?? partitioner.shards,
    shardOf: (key) => positionOf(layouts, key) ?? partitioner.shardOf(key),
    send: (position, request, options) => send(shardAt(position), request, options),
    checkSizes: (sizes, options) =>
      checkSizes(
        sizes.map((bytes, position) => [shardAt(position), bytes]),
        options,
      ),
  }
}

/**
 * Returns the position of a key's shard among the serving shards, or `undefined` if the store was
 * never resharded.
 */
export function positionOf(layouts: Layouts | undefined, key: Key): ShardId | undefined {
  return layouts?.positionOf(layouts.shardOf(key))
}
