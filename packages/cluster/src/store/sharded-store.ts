// The deprecated `shardedStore`, which defines a custom store and opens it on a host in a single
// call. Such a store has no versions, timers or remote clients.
import type { CallOptions, Key, KeyPart, Partitioner, ShardId } from '@quorate/core'
import { checkOptionNames, requirePart } from '@quorate/core/internal'
import type { OptionNames } from '@quorate/core/internal'
import type { Calls, SnapshotPolicy, StateDefinition, StateFunctions } from '@quorate/runtime'
import { programOf } from '@quorate/runtime/internal'
import type { Cluster } from '../api/cluster.ts'
import { CustomStore } from './hosted-store.ts'
import { checkSpec } from './spec.ts'

/**
 * Options of {@link shardedStore}. They must be the same on every host.
 *
 * Each shard has its own state.
 *
 * @deprecated Use {@link defineStore} and its options.
 */
export interface ShardedStoreOptions<State, Commands, Queries> extends StateDefinition<
  State,
  Commands,
  Queries
> {
  /**
   * The cluster to run on: `kv.cluster` of a managed key-value store, or the result of
   * `createCluster`. The type allows `undefined`, but passing it throws `INVALID_OPTIONS`.
   */
  readonly cluster: Cluster | undefined
  /**
   * Store name: 1 to 48 characters of `A-Z a-z 0-9 _ -`. The cluster lists the store's shards under
   * the kind `store-NAME`.
   */
  readonly name: string
  /**
   * Maps keys to shards. The mapping must never change. If the partitioner has `members` or
   * `replicas`, they are ignored.
   */
  readonly partitioner: Pick<Partitioner, 'shards' | 'shardOf'>
  /**
   * Replication factor of the store. It is fixed when the first call to the store creates the
   * shards.
   *
   * @defaultValue The store follows the cluster's replication factor.
   */
  readonly replicas?: number | undefined
  /**
   * Policy for snapshots and log compaction.
   *
   * @defaultValue The defaults of {@link SnapshotPolicy}.
   */
  readonly snapshots?: SnapshotPolicy | undefined
  /**
   * Time limit of a command or query, in milliseconds: at least 250, or `Infinity` for no limit.
   *
   * A function that exceeds the limit changes nothing, and fails with `LIMIT_EXCEEDED`.
   *
   * @defaultValue `90_000`
   */
  readonly functionTimeoutMs?: number | undefined
}

/**
 * A custom store that runs on this host. It can call every shard, including the shards that other
 * hosts lead.
 *
 * @deprecated Use the result of {@link hostStore}.
 */
export interface ShardedStore<Functions> extends AsyncDisposable {
  /** The number of shards. */
  readonly shards: number
  /**
   * The commands and queries of the shard that holds `key`.
   *
   * Commands run exactly once, and queries are linearizable. If a command or query throws, the call
   * rejects with that error. A call rejects with `OUTCOME_UNKNOWN` if it is unknown whether its
   * command has run. It rejects with `INVALID_OPTIONS` if the shards were created with a different
   * partitioner.
   */
  key(key: Key | readonly KeyPart[], options?: CallOptions): Calls<Functions>
  /** Returns the commands and queries of a shard, selected by number. */
  shard(shard: ShardId, options?: CallOptions): Calls<Functions>
  /** Closes this host's replicas. It is safe to call this method again. */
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
  functionTimeoutMs: true,
}

/**
 * Defines a custom store and opens it on this host.
 *
 * Call `shardedStore` on every host. The promise resolves without waiting for the other hosts, and
 * the first call to the store creates the shards.
 *
 * @typeParam Commands - the functions that change the state of a shard, by name
 * @typeParam Queries - the functions that read the state of a shard, by name
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 * @throws `CONFLICT` if the host already has a store of that name.
 * @throws `TypeError` if `initial` is not a JSON object or array, or a command is not a function.
 *
 * @deprecated Use {@link defineStore}, which opens the same data and adds versions, timers and
 *   remote clients.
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
