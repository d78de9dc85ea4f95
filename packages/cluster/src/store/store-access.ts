// How the requests about a whole store, such as listings and backups, reach its shards from one host.
import type { CallOptions, Key, ShardId } from '@quorate/core'
import type { Cluster } from '../api/cluster.ts'
import type { ShardCallOptions } from '../api/sets.ts'
import type { Layouts } from '../routing/layouts.ts'
import type { KeyRoutes } from './reshard/routes.ts'
import type { StoreSpec } from './spec.ts'

type Send = (shard: ShardId, request: Uint8Array, options: ShardCallOptions) => Promise<Uint8Array>

/** A store on one host. */
export interface StoreAccess {
  readonly cluster: Cluster
  readonly spec: StoreSpec
  readonly routes: KeyRoutes
  /**
   * Whether the store has been created. Call this before `send`, which would create an unused store and fix its number of
   * shards.
   */
  exists(options: CallOptions): Promise<boolean>
  /** Rejects with `CROSS_SHARD` if a reshard has sealed the shard. */
  readonly send: Send
  /** Rejects with `NO_SPACE` unless the shards fit with these sizes. */
  checkSizes(
    sizes: readonly (readonly [ShardId, bytes: number])[],
    options: CallOptions,
  ): Promise<void>
}

/** What an operator's requests about timers and records need. A test's store has no cluster. */
export interface AdminAccess extends Omit<StoreAccess, 'cluster'> {
  readonly cluster: { readonly host: Pick<Cluster['host'], 'clock' | 'limits'> }
}

/** What an operator's reads need of a shard's replica. */
export interface ReadReplica {
  readBarrier(consistency: 'quorum', options: CallOptions): Promise<unknown>
}

/** The shards that serve at one moment. Operators know them by their positions, which start at 0 also after a reshard. */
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

/** The position of a key's shard in a store that has been resharded. */
export function positionOf(layouts: Layouts | undefined, key: Key): ShardId | undefined {
  return layouts?.positionOf(layouts.shardOf(key))
}
