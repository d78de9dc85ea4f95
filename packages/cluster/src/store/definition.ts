// The public types with which an application defines a custom store, and that its functions get as `this`.
import type { Partitioner } from '@quorate/core'
import type { SnapshotPolicy } from '@quorate/runtime'

/** `this` in a query. */
export interface QueryContext {
  /** The remote caller's user name. `undefined` for a call on a host, and in a cluster without users. */
  readonly user: string | undefined
}

/**
 * `this` in a command.
 *
 * In the command of a timer, `user` is the caller who scheduled it.
 */
export interface CommandContext extends QueryContext {
  /** The time that a majority of the hosts agree on, in milliseconds since 1970. */
  now(): number
  /**
   * Sets a durable timer that runs a command on this shard once, at the earliest after `delayMs`.
   *
   * It replaces the shard's timer with the same `id`.
   */
  schedule(id: string, delayMs: number, command: string, ...args: unknown[]): void
  /** Deletes a timer of this shard, and returns whether it existed. */
  cancel(id: string): boolean
}

/**
 * A [Standard Schema](https://standardschema.dev), such as one of Zod, Valibot or ArkType.
 *
 * It must be synchronous, which Yup's schemas never are.
 */
export interface ArgumentSchema {
  /** The property by which schema libraries implement the standard. */
  readonly '~standard': Readonly<Record<'validate', (value: unknown) => unknown>>
}

/** Changes a state in place. Its type is an earlier version's, which the definition does not know: annotate it to have it checked. */
// oxlint-disable-next-line typescript/no-explicit-any -- any other type would refuse a renamed field
export type Migration = (state: any) => void

/**
 * Options of {@link defineStore} for a store with one state per shard.
 *
 * @typeParam Commands - the functions that change the state of a shard, by name
 * @typeParam Queries - the functions that read the state of a shard, by name
 */
export interface DefineStoreOptions<State, Commands, Queries> {
  /** Store name: 1 to 48 characters of `A-Z a-z 0-9 _ -`. */
  readonly name: string
  /**
   * Version of the store's state and code.
   *
   * Increase the version when the old code cannot use the new state, or the new code cannot use the
   * old state.
   *
   * @defaultValue `1`
   */
  readonly version?: number | undefined
  /**
   * The number of shards at the first call. Later, only `admin.reshard` changes it, for a store with `perKey`.
   *
   * @defaultValue `16` with `perKey`, `1` with `initial`
   */
  readonly shards?: number | undefined
  /**
   * Maps keys to shards, instead of `shards`.
   *
   * @defaultValue `hashRing({ members: [], shards })`
   */
  readonly partitioner?: Pick<Partitioner, 'shards' | 'shardOf'> | undefined
  /**
   * The state of a new shard: a JSON object or array.
   *
   * Fields that a later release adds are added to existing shards.
   */
  readonly initial: State
  /**
   * For each version from 2 to `version`, a function that changes the previous version's state in
   * place, or `null` if the state stays as it is.
   *
   * It takes effect once per shard, when a majority of the shard's voters runs the new version.
   */
  readonly migrations?: Readonly<Record<number, Migration | null>> | undefined
  /**
   * Synchronous functions that change the state in place.
   *
   * They may use clocks and random values. One host runs a command, possibly more than once, and
   * the changes of one run are replicated. If a command throws, it changes nothing.
   */
  readonly commands: Commands & ThisType<CommandContext>
  /** Synchronous functions that read the state. */
  readonly queries?: (Queries & ThisType<QueryContext>) | undefined
  /**
   * Argument schemas, by command or query name.
   *
   * Each function receives the outputs of its schemas. Calls with invalid arguments fail with
   * `INVALID_ARGUMENT`.
   *
   * Only with `perKey` does TypeScript compare the schemas with the parameters, and give callers the
   * schemas' input types. Otherwise use schemas whose input and output have the same JSON type.
   *
   * @defaultValue Any JSON values are accepted.
   */
  readonly schemas?: Readonly<Record<string, readonly ArgumentSchema[]>> | undefined
  /**
   * Replication factor of the store, fixed at the first call.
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
   * Time limit of a command, timer or query with its schemas, in milliseconds: at least 250, or `Infinity` to never stop one.
   *
   * A function that exceeds it changes nothing, and fails with `LIMIT_EXCEEDED`.
   *
   * @defaultValue `90_000`
   */
  readonly functionTimeoutMs?: number | undefined
  /**
   * Time limit of a migration function, like `functionTimeoutMs`.
   *
   * @defaultValue `3_600_000`
   */
  readonly migrationTimeoutMs?: number | undefined
}

/**
 * A custom store, for hosts to run and for clients to call.
 *
 * @typeParam Commands - the functions that change the state of a shard, by name
 * @typeParam Queries - the functions that read the state of a shard, by name
 * @typeParam Internal - the names of the internal commands and queries
 * @typeParam Tasks - the signatures that `taskTypes` declares
 */
export interface StoreDefinition<
  Commands = unknown,
  Queries = unknown,
  Internal = unknown,
  Tasks = unknown,
> {
  /** The name of the store. */
  readonly name: string
  /** The version of this definition. */
  readonly version: number
  /** The number of shards. */
  readonly shards: number
  /** The commands, as given. */
  readonly commands: Commands
  /** The queries, as given. */
  readonly queries: Queries
  /** Exists only for the compiler. */
  readonly '~types'?: readonly [Internal, Tasks]
}
