// The parameter and result types of `defineStore`. A store has one of two forms: one state per
// shard (the option `initial`), or one record per key (the option `perKey`).
//
// `defineStore` has one signature for both forms. If it had overloads, the compiler would report
// every mistake as "No overload matches this call".
import type {
  ArgumentSchema,
  DefineStoreOptions,
  Migration,
  StoreDefinition,
} from '../definition.ts'
import type { PerKeyDefinition } from './clients.ts'
import type {
  KeyCommandContext,
  KeyMigrationContext,
  KeyQueryContext,
  RecordCall,
  ShardCommandContext,
  ShardQueryContext,
} from './contexts.ts'
import type {
  Callee,
  FunctionRules,
  Inferred,
  SchemaRules,
  Signatures,
  TaskRules,
  UncheckedFunctions,
} from './functions.ts'
import type { IndexSelections } from './indexes.ts'
import type { TaskTypes } from './task-types.ts'
import type { AsJson, Mistake } from './values.ts'

/**
 * Resolves to `Then` for a store with `perKey`, and to `Else` for a store with `initial`. `PerKey`
 * is the type of the option `perKey`, and is `unknown` if that option is omitted. The test
 * `0 extends 1 & PerKey` detects `any`, which selects `Then`.
 *
 * @internal
 */
export type IfPerKey<PerKey, Then, Else = unknown> = unknown extends PerKey
  ? 0 extends 1 & PerKey
    ? Then
    : Else
  : [PerKey] extends [undefined]
    ? Else
    : Then

/**
 * The argument schemas of a store, by function name. The union with `readonly []` makes the
 * compiler infer each list as a tuple instead of an array.
 *
 * @internal
 */
export type SchemaLists = Readonly<Record<string, readonly [] | readonly ArgumentSchema[]>>

/**
 * Lets the compiler infer the names of an object's functions before it checks the functions
 * themselves. This type always resolves to `unknown`, so it adds no constraint. The `Record` branch
 * is never taken, but the compiler still uses it to infer `Name`.
 *
 * @internal
 */
export type InferNames<Name extends PropertyKey> = [Name] extends [unknown]
  ? unknown
  : Record<Name, unknown>

// Why `commands` in `StoreDeclaration` has two `ThisType`s:
//
// To infer `Commands`, the compiler evaluates the return type of each command. If a return value
// uses `this`, and the type of `this` depends on `Commands`, the inference is circular and fails.
//
// The compiler skips a `ThisType` that it cannot resolve yet. The first `ThisType` is the exact
// type of `this`, and depends on `Commands`. It is wrapped in a conditional type, so it resolves
// only after inference. During inference, the compiler therefore uses the second `ThisType`. That
// one has the names of the commands but not their parameters, so it does not depend on `Commands`.

/**
 * The options of `defineStore`. They extend {@link DefineStoreOptions}.
 *
 * The compiler infers all type parameters.
 */
export interface StoreDeclaration<
  State,
  Commands,
  Queries,
  PerKey,
  CommandName extends PropertyKey,
  QueryName extends PropertyKey,
  Internal,
  Tasks,
  Schemas,
  Indexes = unknown,
> extends Omit<
  DefineStoreOptions<unknown, unknown, unknown>,
  'initial' | 'commands' | 'queries' | 'schemas' | 'migrations'
> {
  /** The state of a new shard, for a store with one state per shard: a JSON object or array. */
  readonly initial?: State | undefined
  /**
   * The state of a new key, for a store with one record per key: a JSON object or array.
   *
   * Pass either `perKey` or `initial`.
   *
   * @displayType `State`
   */
  readonly perKey?: IfPerKey<PerKey, State & NoInfer<AsJson<PerKey>>>
  /**
   * Synchronous functions that change the state in place. If a command throws, it changes nothing.
   *
   * Arguments and results must be JSON. `this` is a {@link KeyCommandContext} in a store with
   * `perKey`, and a {@link ShardCommandContext} in a store with `initial`.
   *
   * @displayType `{ [name: string]: (state: State, ...args) => result }`
   */
  readonly commands: Commands &
    InferNames<CommandName> &
    IfPerKey<PerKey, NoInfer<FunctionRules<Commands, Schemas>>> &
    IfPerKey<
      PerKey,
      ThisType<
        KeyCommandContext<
          Inferred<Commands, CommandName>,
          Tasks,
          Callee<
            Signatures<Inferred<Commands, CommandName>, Schemas, State> &
              Signatures<Inferred<Queries, QueryName>, Schemas, State, true>
          >
        >
      >
    > &
    ThisType<
      IfPerKey<
        PerKey,
        KeyCommandContext<UncheckedFunctions<CommandName>, Tasks>,
        ShardCommandContext<Tasks>
      >
    >
  /**
   * Synchronous functions that read the state.
   *
   * `this` is a {@link KeyQueryContext} in a store with `perKey`, and a {@link ShardQueryContext}
   * in a store with `initial`.
   *
   * @displayType `{ [name: string]: (state: State, ...args) => result }`
   */
  readonly queries?:
    | (Queries &
        InferNames<QueryName> &
        IfPerKey<PerKey, NoInfer<FunctionRules<Queries, Schemas>>> &
        ThisType<IfPerKey<PerKey, KeyQueryContext, ShardQueryContext>>)
    | undefined
  /**
   * Secondary indexes for `each`, as in `{ byStatus: ['tenant', 'status', 'createdAt'] }`. Requires
   * `perKey`.
   *
   * A store has at most 32 indexes. Each lists up to eight fields, such as `'status'` or
   * `'author.id'`. One of them may be an array, as in `'tags[]'`. Values are ordered as `null`,
   * `false`, `true`, numbers and strings, and a missing value counts as `null`.
   *
   * A change of this option needs no new `version`. To replace an index without errors, add the new
   * one to the hosts, deploy the clients, and then remove the old one.
   *
   * @displayType `{ [name: string]: string[] }`
   */
  readonly indexes?:
    | (Indexes & IfPerKey<PerKey, unknown, Mistake<'indexes need perKey'>>)
    | undefined
  /**
   * The names of the commands and queries that only timers, tasks, hosts and `this.call` may call.
   * Remote clients are refused.
   *
   * @displayType `string[]`
   */
  readonly internal?: readonly Internal[] | undefined
  /**
   * Decides whether a command may use `this.call` on behalf of an end user, or of a client of
   * `serveStores` with `allow`. Requires `perKey`.
   *
   * The function must be synchronous, and only `true` allows a call. It also covers the timers and
   * task outcomes that such a caller has started. It does not run for other callers.
   *
   * @defaultValue These calls fail with `UNAUTHORIZED`.
   */
  readonly allowCall?: ((call: RecordCall) => boolean) | undefined
  /**
   * The signatures of the store's tasks, as returned by `taskTypes`. The compiler uses them to
   * check tasks. Pass the implementations to `withTasks`.
   *
   * @displayType `TaskTypes`
   */
  readonly tasks?: (TaskTypes<Tasks> & NoInfer<TaskRules<Tasks>>) | undefined
  /**
   * Argument schemas, by command or query name. A command or query receives the outputs of its
   * schemas as its arguments.
   *
   * @displayType `{ [name: string]: ArgumentSchema[] }`
   */
  readonly schemas?:
    | (Schemas &
        IfPerKey<
          PerKey,
          NoInfer<
            SchemaRules<Inferred<Commands, CommandName> & Inferred<Queries, QueryName>, Schemas>
          >
        >)
    | undefined
  /**
   * The migrations, by version. Each version from 2 to `version` needs an entry: a function that
   * changes the previous version's state in place, or `null` if the state needs no change.
   * New fields get their initial values after the migrations.
   *
   * With `perKey`, a migration runs for each record, and `this` is a {@link KeyMigrationContext}.
   *
   * @displayType `{ [version: number]: Migration | null }`
   */
  readonly migrations?:
    | (Readonly<Record<number, Migration | null>> &
        IfPerKey<PerKey, ThisType<KeyMigrationContext<Inferred<Commands, CommandName>>>>)
    | undefined
  /** @hidden */
  readonly migrationDefaults?: 'after' | undefined
  /**
   * How many records may fail their migration on one host. Requires `perKey`.
   *
   * Each host first tries the migration on copies of its records. If the migration throws for more
   * records than this limit, the deployment stops.
   *
   * A record whose migration has failed cannot be used by commands or queries.
   *
   * @defaultValue `0`
   */
  readonly migrationFailuresMax?: number | undefined
  /**
   * How long the store keeps the response for an idempotency key, in milliseconds: from one minute
   * to 30 days.
   *
   * This time must be longer than the period in which a call can be retried, including retries by
   * tasks. A change of this option needs no new `version`, and affects only later calls.
   *
   * @defaultValue 86,400,000 (24 hours)
   */
  readonly idempotencyWindowMs?: number | undefined
}

/**
 * Lets the compiler infer `PerKey`, and requires exactly one of the options `initial` and `perKey`.
 *
 * @internal
 */
export type OneForm<PerKey> = { readonly perKey?: PerKey } & IfPerKey<
  PerKey,
  { readonly initial?: Mistake<'pass initial or perKey, not both'> }
> &
  IfPerKey<PerKey, unknown, { readonly initial: object }>

/**
 * The result of `defineStore`.
 *
 * @internal
 */
export type Defined<
  State,
  Commands,
  Queries,
  PerKey,
  CommandName extends PropertyKey,
  QueryName extends PropertyKey,
  Internal,
  Tasks,
  Schemas,
  Indexes,
> = IfPerKey<
  PerKey,
  PerKeyDefinition<
    Signatures<Inferred<Commands, CommandName>, Schemas, State>,
    Signatures<Inferred<Queries, QueryName>, Schemas, State, true>,
    Internal,
    Tasks,
    IndexSelections<PerKey, Indexes>
  >,
  StoreDefinition<
    Commands,
    string extends keyof Queries ? unknown : Queries,
    [Internal] extends [never] ? unknown : Internal,
    Tasks
  >
>
