// The client of a store with `perKey`, and the types that derive clients and tasks from any definition.
import type { AbortOptions, CallOptions, KeyPart } from '@quorate/core'
import type { Calls } from '@quorate/runtime'
import type { StoreCallOptions } from '../command-options.ts'
import type { StoreDefinition } from '../definition.ts'
import type { StoreClient, WatchedQueries } from '../store-client.ts'
import type { Declared, TaskArguments, TaskResult } from './functions.ts'
import type { Unchecked } from './values.ts'
import type { EachClient, EachOptions, EachQueries, EachResults } from '../keys/each-query.ts'
import type { StoreKeysOptions, StoreKeysPage } from '../keys/key-range.ts'

export type { EachClient, EachOptions, EachQueries, EachResults, StoreKeysOptions, StoreKeysPage }

/**
 * A custom store with one record per key.
 *
 * @typeParam Commands - the commands of the store, by name
 * @typeParam Queries - the queries of the store, by name
 * @typeParam Internal - the names of the internal commands and queries
 * @typeParam Tasks - the signatures that `taskTypes` declares
 */
export interface PerKeyDefinition<
  Commands = unknown,
  Queries = unknown,
  Internal = unknown,
  Tasks = unknown,
> extends StoreDefinition<Commands, Queries, Internal, Tasks> {
  /** Tells this form from a store with `initial`. */
  readonly isPerKey: true
}

/**
 * Subscribes to the queries of a store with `perKey`, by the rules of `StoreWatches`.
 *
 * @typeParam Queries - the queries of the store, by name
 */
export interface PerKeyWatches<Queries> {
  /** The queries of one record. */
  key(key: string | readonly KeyPart[], options?: CallOptions): WatchedQueries<Calls<Queries>>
}

/**
 * Calls a store with `perKey`. Commands take effect exactly once, and queries are linearizable.
 *
 * @typeParam Commands - the commands of the store, by name
 * @typeParam Queries - the queries of the store, by name
 */
export interface PerKeyClient<Commands, Queries> {
  /** The number of shards. */
  readonly shards: number
  /** Returns the commands and queries of one record. */
  key(key: string | readonly KeyPart[], options?: StoreCallOptions): Calls<Commands & Queries>
  /** Lists a page of the existing keys. Each shard is read at its own moment. End users may not call it. */
  keys(options?: StoreKeysOptions): Promise<StoreKeysPage>
  /** Subscriptions to the results of queries. */
  readonly watch: PerKeyWatches<Queries>
}

/**
 * The result of an overload for {@link PerKeyDefinition}: a {@link PerKeyClient}.
 *
 * A definition of type `any` also selects that overload, and keeps the client type of release 0.3.0.
 *
 * @typeParam Commands - the commands of the store, by name
 * @typeParam Queries - the queries of the store, by name
 */
export type PerKeyClientFor<Commands, Queries> = unknown extends Commands
  ? StoreClient<Commands, Queries>
  : PerKeyClient<Commands, Queries>

/**
 * A {@link PerKeyClientFor} with {@link EachClient.each}.
 *
 * @typeParam Commands - the commands of the store, by name
 * @typeParam Queries - the queries of the store, by name
 */
export type EachClientFor<Commands, Queries> = PerKeyClientFor<Commands, Queries> &
  (unknown extends Commands ? unknown : EachClient<Queries>)

/**
 * The method `each` of a definition with `perKey`. To require it in a parameter, write `ClientOf<typeof orders> & EachClientOf<typeof orders>`.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 * @typeParam Caller - with `'host'`, it includes the internal queries
 */
export type EachClientOf<
  Definition extends StoreDefinition,
  Caller extends 'host' | 'remote' = 'remote',
> =
  Definition extends PerKeyDefinition<unknown, infer Queries, infer Internal>
    ? EachClient<Caller extends 'host' ? Queries : PublicQueries<Queries, Internal>>
    : unknown

/** The part of a client that ends it. */
export interface ClosableClient extends AsyncDisposable {
  /** Ends the subscriptions, waits up to a second for calls in flight, and closes. Idempotent. */
  close(options?: AbortOptions): Promise<void>
}

/**
 * The client of a definition on a host, with the internal commands and queries: `HostClientOf<typeof orders>`.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 */
export type HostClientOf<Definition extends StoreDefinition> = Definition extends PerKeyDefinition
  ? PerKeyClient<Definition['commands'], Definition['queries']>
  : StoreClient<Definition['commands'], Definition['queries']>

/**
 * The commands that remote clients may call.
 *
 * @typeParam Commands - the commands of the store, by name
 * @typeParam Internal - the names of the internal commands and queries
 */
export type PublicCommands<Commands, Internal> = string extends Internal
  ? Commands
  : Omit<Commands, Internal & PropertyKey>

/**
 * The queries that remote clients may call.
 *
 * @typeParam Queries - the queries of the store, by name
 * @typeParam Internal - the names of the internal commands and queries
 */
export type PublicQueries<Queries, Internal> = string extends Internal
  ? Queries
  : [Internal & keyof Queries] extends [never]
    ? Queries
    : Omit<Queries, Internal & PropertyKey>

/**
 * Any client of a definition, without the internal commands and queries: `ClientOf<typeof orders>`.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 */
export type ClientOf<Definition extends StoreDefinition> =
  Definition extends StoreDefinition<infer Commands, infer Queries, infer Internal>
    ? Definition extends PerKeyDefinition
      ? PerKeyClient<PublicCommands<Commands, Internal>, PublicQueries<Queries, Internal>>
      : StoreClient<PublicCommands<Commands, Internal>, PublicQueries<Queries, Internal>>
    : never

/**
 * The result of `connectStore`: a {@link ClientOf} with `close`.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 */
export type RemoteClientOf<Definition extends StoreDefinition> = ClientOf<Definition> &
  ClosableClient

/**
 * The implementations of a definition's tasks, which may be asynchronous.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 * @typeParam Context - `this` in a task
 */
export type TaskFunctions<Definition extends StoreDefinition, Context> =
  Definition extends StoreDefinition<Unchecked, Unchecked, unknown, infer Tasks>
    ? {
        readonly [Name in keyof Declared<Tasks>]: (
          this: Definition extends PerKeyDefinition ? Context & { readonly key: string } : Context,
          ...args: TaskArguments<Declared<Tasks>[Name]>
        ) => TaskReturn<TaskResult<Declared<Tasks>[Name]>>
      }
    : never

/**
 * Like any function that is declared `void`, such a task may return a value.
 *
 * @internal
 */
export type TaskReturn<Result> = [void] extends [Result] ? unknown : Result | PromiseLike<Result>
