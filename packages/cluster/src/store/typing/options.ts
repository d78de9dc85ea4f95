// The parameter and result of `defineStore`, for both forms of a store.
//
// One signature serves both forms. With overloads, every mistake would be reported as "No overload matches this call".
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
  ShardCommandContext,
  ShardQueryContext,
} from './contexts.ts'
import type {
  FunctionRules,
  Inferred,
  SchemaRules,
  Signatures,
  TaskRules,
  UncheckedFunctions,
} from './functions.ts'
import type { TaskTypes } from './task-types.ts'
import type { AsJson, Mistake } from './values.ts'

/**
 * Chooses by the form of a store. `PerKey` is `unknown` without the option, and `any` counts as given.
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
 * The empty tuple makes the compiler infer each list as a tuple.
 *
 * @internal
 */
export type SchemaLists = Readonly<Record<string, readonly [] | readonly ArgumentSchema[]>>

/**
 * Demands nothing. The compiler infers `Name` from the branch that is never taken, before it looks at any function.
 *
 * @internal
 */
export type InferNames<Name extends PropertyKey> = [Name] extends [unknown]
  ? unknown
  : Record<Name, unknown>

// `commands` has two `ThisType`s, and the compiler takes the first that it can resolve. To infer `Commands`, it evaluates
// what each command returns. If that reads a `this` which depends on `Commands`, inference ends with nothing. So the exact
// context is inside a conditional type, which resolves only after inference. Until then the second context applies,
// which knows the names of the commands, but not their parameters.

/**
 * The options of `defineStore`: those of {@link DefineStoreOptions}, and the following.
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
   * Arguments and results must be JSON. `this` is a {@link KeyCommandContext} with `perKey`, and a {@link ShardCommandContext} with `initial`.
   *
   * @displayType `{ [name: string]: (state: State, ...args) => result }`
   */
  readonly commands: Commands &
    InferNames<CommandName> &
    IfPerKey<PerKey, NoInfer<FunctionRules<Commands, Schemas>>> &
    IfPerKey<PerKey, ThisType<KeyCommandContext<Inferred<Commands, CommandName>, Tasks>>> &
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
   * `this` is a {@link KeyQueryContext} with `perKey`, and a {@link ShardQueryContext} with `initial`.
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
   * The names of the commands and queries that only timers, tasks and hosts may call. Remote clients are refused.
   *
   * @displayType `string[]`
   */
  readonly internal?: readonly Internal[] | undefined
  /**
   * The result of `taskTypes`, by which the compiler checks tasks. Their implementations go to `withTasks`.
   *
   * @displayType `TaskTypes`
   */
  readonly tasks?: (TaskTypes<Tasks> & NoInfer<TaskRules<Tasks>>) | undefined
  /**
   * Argument schemas, by command or query name. Each function receives the outputs of its schemas.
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
   * For each version from 2 to `version`, a function that changes the previous version's state in
   * place, or `null` if the state stays as it is. With `perKey`, it runs for each record, and `this` is a {@link KeyMigrationContext}.
   *
   * @displayType `{ [version: number]: Migration | null }`
   */
  readonly migrations?:
    | (Readonly<Record<number, Migration | null>> &
        IfPerKey<PerKey, ThisType<KeyMigrationContext<Inferred<Commands, CommandName>>>>)
    | undefined
  /**
   * Whether new top-level fields get their defaults before or after the migrations run.
   *
   * Set it to `'after'`, so that a migration sees the state exactly as it was stored.
   *
   * @defaultValue `'before'`
   */
  readonly migrationDefaults?: 'before' | 'after' | undefined
  /**
   * With `perKey`, how many of a host's records may fail a trial of the migration before the deployment stops.
   *
   * Set it to `0`, so that no record becomes unusable.
   *
   * @defaultValue Half of the records.
   */
  readonly migrationFailuresMax?: number | undefined
  /**
   * How long the store keeps the response for an idempotency key, in milliseconds: from one minute to 30 days.
   *
   * It must outlast every retry, including those of tasks. A change needs no new `version`, and applies only to later calls.
   *
   * @defaultValue 86,400,000 (24 hours)
   */
  readonly idempotencyWindowMs?: number | undefined
}

/**
 * Infers `PerKey`, and requires exactly one of `initial` and `perKey`.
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
> = IfPerKey<
  PerKey,
  PerKeyDefinition<
    Signatures<Inferred<Commands, CommandName>, Schemas, State>,
    Signatures<Inferred<Queries, QueryName>, Schemas, State, true>,
    Internal,
    Tasks
  >,
  StoreDefinition<
    Commands,
    string extends keyof Queries ? unknown : Queries,
    [Internal] extends [never] ? unknown : Internal,
    Tasks
  >
>
