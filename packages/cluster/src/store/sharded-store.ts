// A custom sharded store from a state definition and a partitioner. The cluster places it, and runtime's sessions make
// its commands run once.
import {
  QuorateError,
  checkOptionNames,
  isId,
  rejectUnknownOptions,
  requirePart,
} from '@quorate/core'
import type { CallOptions, Key, OptionNames, Partitioner, ShardId } from '@quorate/core'
import { commandClient, commandMachine } from '@quorate/runtime'
import type {
  Calls,
  CommandClient,
  Host,
  SnapshotPolicy,
  StateDefinition,
  StateFunctions,
} from '@quorate/runtime'
import type { Cluster } from '../api/cluster.ts'
import type { KindHandle, ShardCallOptions, ShardSet } from '../api/sets.ts'
import { registerBackupSection } from '../backup/section.ts'
import { SET_SHARDS_MAX } from '../map/set-changes.ts'
import { fingerprint, isRanged } from '../routing/fingerprint.ts'
import { StoreSection } from './store-section.ts'
import { openStoreShard } from './store-shard.ts'
import { TAGS, tagged } from './tags.ts'
import { verifyStore } from './verify-store.ts'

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
 * creates the shards.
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
  return new CustomStore(clusterOf(options), options)
}

/** Checks all options, and returns the cluster. */
function clusterOf<State>(options: AnyOptions<State>): Cluster {
  checkOptionNames('shardedStore', options, OPTIONS)
  const { cluster, name, partitioner, commands, queries = {} } = options
  requirePart('the cluster of shardedStore', cluster, ['register'], 'kv.cluster of a managed store')
  requirePart(
    'the partitioner of shardedStore',
    partitioner,
    ['shardOf'],
    'hashRing({ members: [], shards: 16 })',
  )
  commandMachine(options)
  const demand = (isMet: boolean, rule: string): void => {
    if (!isMet) throw new QuorateError('INVALID_OPTIONS', `shardedStore: ${rule}`)
  }
  demand(isId(name) && name.length <= 48, 'name must be 1 to 48 of A-Z, a-z, 0-9, "_" and "-"')
  const { shards } = partitioner
  demand(
    !isRanged(partitioner) && Number.isInteger(shards) && shards >= 1 && shards <= SET_SHARDS_MAX,
    `the partitioner must have a fixed number of 1 to ${SET_SHARDS_MAX} shards`,
  )
  const twice = Object.keys(queries).find((each) => Object.hasOwn(commands, each))
  demand(twice === undefined, `"${twice}" must not be both a command and a query`)
  return cluster as Cluster
}

class CustomStore<State, Functions> implements ShardedStore<Functions> {
  readonly shards: number
  readonly #host: Host
  readonly #options: AnyOptions<State>
  readonly #hashing: number
  readonly #handle: KindHandle
  readonly #unregister: () => void
  readonly #clients = new Map<ShardId, CommandClient>()
  #creating: Promise<ShardSet> | undefined

  constructor(cluster: Cluster, options: AnyOptions<State>) {
    this.shards = options.partitioner.shards
    this.#host = cluster.host
    this.#options = options
    this.#hashing = fingerprint(options.partitioner)
    const kind = `store-${options.name}`
    const section = new StoreSection({
      cluster,
      kind,
      shards: this.shards,
      hashing: this.#hashing,
      exists: () => this.#handle.sets().length > 0,
      send: (shard, request, within) => this.#send(shard, request, within),
    })
    this.#unregister = registerBackupSection(cluster.host, section)
    try {
      this.#handle = this.#register(cluster, kind)
    } catch (error) {
      this.#unregister()
      throw error
    }
  }

  #register(cluster: Cluster, kind: string): KindHandle {
    const options = this.#options
    return cluster.register({
      name: kind,
      open: (shard) =>
        openStoreShard(cluster.host, shard, commandMachine(options), options.snapshots, (within) =>
          this.#handle.refetch(shard.set.id, shard.shard, within),
        ),
      verify: async (how) => {
        await cluster.refresh(how)
        return verifyStore(this.#handle, cluster.host.clock, how)
      },
    })
  }

  key(key: Key, options?: CallOptions): Calls<Functions> {
    return this.shard(this.#options.partitioner.shardOf(key), options)
  }

  shard(shard: ShardId, options: CallOptions = {}): Calls<Functions> {
    if (!Number.isInteger(shard) || shard < 0 || shard >= this.shards) {
      throw new QuorateError(
        'INVALID_ARGUMENT',
        `the shard must be from 0 to ${this.shards - 1}, got ${String(shard)}`,
      )
    }
    rejectUnknownOptions(options, ['timeoutMs', 'signal'], 'a call')
    const client = this.#clientOf(shard)
    const { commands, queries = {} } = this.#options
    const bind = (functions: object, how: keyof CommandClient): (readonly [string, unknown])[] =>
      Object.keys(functions).map((name) => [
        name,
        (...args: unknown[]) => client[how](name, args, options),
      ])
    return Object.fromEntries([
      ...bind(commands, 'call'),
      ...bind(queries, 'query'),
    ]) as Calls<Functions>
  }

  close(): Promise<void> {
    this.#unregister()
    return this.#handle.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #clientOf(shard: ShardId): CommandClient {
    const { clock, random, id } = this.#host
    const { name, initial } = this.#options
    const client =
      this.#clients.get(shard) ??
      commandClient({
        clock,
        random: random.fork(`store/${id}/${name}/${shard}`),
        initial,
        propose: (command, within) =>
          this.#send(shard, tagged(TAGS.command, command), { ...within, once: true }),
        query: (query, within) => this.#send(shard, tagged(TAGS.query, query), within),
      })
    this.#clients.set(shard, client)
    return client
  }

  async #send(shard: ShardId, request: Uint8Array, options: ShardCallOptions): Promise<Uint8Array> {
    return this.#handle.call((await this.#set(options)).id, shard, request, options)
  }

  /** The store's set, which the first call creates. */
  async #set({ timeoutMs }: CallOptions): Promise<ShardSet> {
    const { name, replicas } = this.#options
    const { shards } = this
    let [set] = this.#handle.sets()
    if (set === undefined) {
      this.#creating ??= this.#handle
        .create({ name, shards, replicas, settings: { hashing: this.#hashing } }, { timeoutMs })
        .finally(() => (this.#creating = undefined))
      set = await this.#creating
    }
    if (
      set.shards === shards &&
      (set.settings as { readonly hashing: number }).hashing === this.#hashing
    )
      return set
    throw new QuorateError(
      'INVALID_OPTIONS',
      `store "${name}" was created with another partitioner, of ${set.shards} shards: use that partitioner`,
    )
  }
}
