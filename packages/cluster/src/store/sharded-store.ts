// A custom store in one call on a host, without versions, timers or remote clients.
import { checkOptionNames, requirePart } from '@quorate/core'
import type { CallOptions, Key, OptionNames, Partitioner, ShardId } from '@quorate/core'
import type { Calls, SnapshotPolicy, StateDefinition, StateFunctions } from '@quorate/runtime'
import { programOf } from '@quorate/runtime/internal'
import type { Cluster } from '../api/cluster.ts'
import { CustomStore } from './hosted-store.ts'
import { checkSpec } from './spec.ts'

/** What a custom store is made of; the same on every host. Each shard has its own copy of the state. */
export interface ShardedStoreOptions<State, Commands, Queries> extends StateDefinition<
  State,
  Commands,
  Queries
> {
  /** `kv.cluster` of a managed store, or the result of `createCluster`. `undefined` is refused. */
  readonly cluster: Cluster | undefined
  /** 1 to 48 of `A-Z a-z 0-9 _ -`. Its kind is `store-NAME`. */
  readonly name: string
  /** Maps keys to shards, permanently. Its members and replicas, if it has any, are ignored. */
  readonly partitioner: Pick<Partitioner, 'shards' | 'shardOf'>
  /** Its own replication factor, fixed at the first call. Default: it follows the cluster's. */
  readonly replicas?: number | undefined
  /** When replicas take snapshots. Default: as the host's. */
  readonly snapshots?: SnapshotPolicy | undefined
}

/** A custom store on one host. It reaches every shard, wherever its leader is. */
export interface ShardedStore<Functions> extends AsyncDisposable {
  /** The number of shards. */
  readonly shards: number
  /**
   * The commands and queries of the shard that holds `key`. Commands run exactly once, and queries are linearizable.
   * Calls reject with what the function throws, with `OUTCOME_UNKNOWN` if a command may have run, and with `INVALID_OPTIONS` if
   * the store was created with another partitioner.
   */
  key(key: Key, options?: CallOptions): Calls<Functions>
  /** The same by the number of a shard, for example to query all shards. */
  shard(shard: ShardId, options?: CallOptions): Calls<Functions>
  /** Closes this host's replicas. Idempotent. */
  close(): Promise<void>
}

type AnyOptions<State> = ShardedStoreOptions<State, StateFunctions<State>, StateFunctions<State>>

const OPTIONS: OptionNames<AnyOptions<object>> = {
  cluster: true,
  name: true,
  partitioner: true,
  initial: true,
  commands: true,
  queries: true,
  replicas: true,
  snapshots: true,
}

/**
 * Opens a custom store on this host; call it on every host. It resolves without the other hosts, and the first call
 * creates the shards. {@link defineStore} adds versions, timers and remote clients, and can open the same data.
 *
 * @typeParam Commands - the functions that change the state of a shard, by name
 * @typeParam Queries - the functions that read the state of a shard, by name
 * @throws QuorateError `INVALID_OPTIONS`, `CONFLICT` if the host has a store of that name; TypeError for an invalid definition
 *
 * @example
 * ```ts
 * const counters = await shardedStore({
 *   cluster,
 *   name: 'counters',
 *   partitioner: hashRing({ members: [], shards: 16 }),
 *   initial: {} as Record<string, number>,
 *   commands: { add: (state, key: string) => (state[key] = (state[key] ?? 0) + 1) },
 * })
 * await counters.key('visits').add('visits')
 * ```
 */
export async function shardedStore<
  State extends object,
  Commands extends StateFunctions<State>,
  Queries extends StateFunctions<State>,
>(
  options: ShardedStoreOptions<State, Commands, Queries>,
): Promise<ShardedStore<Commands & (string extends keyof Queries ? unknown : Queries)>> {
  checkOptionNames<AnyOptions<State>>('shardedStore', options, OPTIONS)
  const { cluster, name, partitioner, replicas, snapshots } = options
  requirePart('the cluster of shardedStore', cluster, ['register'], 'kv.cluster of a managed store')
  const spec = { name, partitioner, replicas, snapshots, program: programOf(options) }
  return new CustomStore(cluster as Cluster, checkSpec('shardedStore', spec), {}) as never
}
