// The public types for defining a custom store, including the types of `this` in its functions.
import type { Partitioner } from '@quorate/core'
import type { SnapshotPolicy } from '@quorate/runtime'

/** The type of `this` in a query. */
export interface QueryContext {
  /**
   * The remote caller's user name. It is `undefined` if the call was made on a host, or if the
   * port that received it does not authenticate its clients.
   */
  readonly user: string | undefined
}

/**
 * The type of `this` in a command.
 *
 * If a timer runs the command, `user` is the user whose call scheduled the timer.
 */
export interface CommandContext extends QueryContext {
  /** Returns the cluster time (the median of the hosts' clocks), in milliseconds since 1970. */
  now(): number
  /**
   * Sets a durable timer that runs a command on this shard. The timer fires one time, no earlier
   * than `delayMs` from now.
   *
   * If the shard already has a timer with this `id`, the new timer replaces it.
   */
  schedule(id: string, delayMs: number, command: string, ...args: unknown[]): void
  /** Deletes a timer of this shard, and returns whether it existed. */
  cancel(id: string): boolean
}

/**
 * A [Standard Schema](https://standardschema.dev), such as a schema from Zod, Valibot or ArkType.
 *
 * The schema must validate synchronously. Yup's schemas are always asynchronous, so they cannot be
 * used.
 */
export interface ArgumentSchema {
  /** The property that the Standard Schema specification requires every schema to have. */
  readonly '~standard': Readonly<Record<'validate', (value: unknown) => unknown>>
}

/**
 * A function that converts the previous version's state by changing it in place.
 *
 * The parameter has the type `any`, because the definition does not know the types of earlier
 * versions. Annotate the parameter to have TypeScript check the function.
 */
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
   * The number of shards. The shards are created at the first call to the store.
   *
   * Afterwards, only `admin.reshard` can change the number, and only for a store with `perKey`.
   *
   * @defaultValue `16` with `perKey`, `1` with `initial`
   */
  readonly shards?: number | undefined
  /**
   * Maps keys to shards. Pass either this option or `shards`, not both.
   *
   * @defaultValue `hashRing({ shards })`
   */
  readonly partitioner?: Pick<Partitioner, 'shards' | 'shardOf'> | undefined
  /**
   * The state of a new shard: a JSON object or array.
   *
   * If you add a field here later, existing shards get the field too.
   */
  readonly initial: State
  /**
   * The migrations, keyed by the version that they lead to. Give one for each version from 2 to
   * `version`.
   *
   * A migration is a function that changes the previous version's state in place, or `null` if the
   * state needs no change.
   *
   * A migration takes effect once per shard, when a majority of the shard's voting replicas runs
   * the new version.
   */
  readonly migrations?: Readonly<Record<number, Migration | null>> | undefined
  /**
   * Synchronous functions that change the state in place.
   *
   * Commands may read the clock and use random values, because a command runs on one host and only
   * its changes are replicated. A command may run more than once, but only one run takes effect. If
   * a command throws, it changes nothing.
   */
  readonly commands: Commands & ThisType<CommandContext>
  /** Synchronous functions that read the state. */
  readonly queries?: (Queries & ThisType<QueryContext>) | undefined
  /**
   * Argument schemas, by command or query name.
   *
   * A function receives the values that its schemas output, instead of the original arguments.
   * Calls with invalid arguments fail with `INVALID_ARGUMENT`.
   *
   * In a store with `perKey`, TypeScript checks the schemas against the function's parameters, and
   * checks callers' arguments against the schemas' input types. In a store with `initial`,
   * TypeScript makes neither check. In such a store, use schemas whose input and output have the
   * same JSON type.
   *
   * @defaultValue Any JSON values are accepted.
   */
  readonly schemas?: Readonly<Record<string, readonly ArgumentSchema[]>> | undefined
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
   * Time limit for one run of a command, timer or query, in milliseconds.
   *
   * The time for validating the arguments counts toward the limit. The limit must be at least 250,
   * or `Infinity` for no limit.
   *
   * A function that exceeds the limit changes nothing, and fails with `LIMIT_EXCEEDED`.
   *
   * @defaultValue `90_000`
   */
  readonly functionTimeoutMs?: number | undefined
  /**
   * Time limit of a migration function, in milliseconds. It works like `functionTimeoutMs`.
   *
   * @defaultValue `3_600_000`
   */
  readonly migrationTimeoutMs?: number | undefined
}

/**
 * The definition of a custom store. Hosts use the definition to run the store, and clients use it
 * to call the store.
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
  /** The commands that were passed to `defineStore`. */
  readonly commands: Commands
  /** The queries that were passed to `defineStore`. */
  readonly queries: Queries
  /** Carries type parameters for the compiler. The property does not exist at run time. */
  readonly '~types'?: readonly [Internal, Tasks]
}
