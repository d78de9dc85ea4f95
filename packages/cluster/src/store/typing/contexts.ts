// The types of `this` in commands, queries and migrations. A store defined with `initial` has one
// state per shard, and a store defined with `perKey` has one record per key.
import type { KeyPart, ShardId } from '@quorate/core'
import type { CommandContext, QueryContext } from '../definition.ts'
import type {
  Accepting,
  ArgumentsOf,
  Declared,
  TaskArguments,
  TaskResult,
  UncheckedFunctions,
} from './functions.ts'
import type { Unchecked } from './values.ts'

/** The last error of a task, as its `failed` command receives it. */
export interface TaskError {
  /** The class of the error, such as `TypeError`. */
  readonly name: string
  /** The error's message. */
  readonly message: string
  /** The `code` of the error, if it has one. */
  readonly code?: string
  /** The `details` of an `ApplicationError`. */
  readonly details?: unknown
}

/**
 * Options of `this.task`.
 *
 * @typeParam Done - the name of the command that receives the task's result
 * @typeParam Failed - the name of the command that receives the task's error
 */
export interface TaskOptions<Done = string, Failed = string> {
  /**
   * The command to run after the task has succeeded. It runs once, with the arguments
   * `(state, result, ...args)`, where `args` are the task's arguments.
   */
  readonly done?: Done | undefined
  /**
   * The command to run after the task's last attempt has failed. It runs once, with the arguments
   * `(state, error, ...args)`, where `args` are the task's arguments.
   */
  readonly failed?: Failed | undefined
  /**
   * The task's id, which you can pass to `this.cancel`. The task replaces any timer or task with
   * the same id.
   *
   * @defaultValue The task's idempotency key.
   */
  readonly id?: string | undefined
  /**
   * The maximum number of attempts before the task fails. Pass `Infinity` to retry forever.
   *
   * @defaultValue `10`, or with `retryDelaysMs`, one more than the number of delays
   */
  readonly attempts?: number | undefined
  /**
   * The delay after each failed attempt, in milliseconds, such as `[60_000, 3_600_000]`. If
   * `attempts` allows more retries, the last delay repeats.
   *
   * The list has 1 to 100 delays, each of at most 30 days.
   *
   * @defaultValue Delays that double from one second to five minutes, randomly shortened by up to half.
   */
  readonly retryDelaysMs?: readonly number[] | undefined
  /**
   * Time limit of each attempt, in milliseconds.
   *
   * @defaultValue `60_000`
   */
  readonly timeoutMs?: number | undefined
}

/**
 * The part of `this` that starts tasks.
 *
 * @typeParam Commands - the commands of the store, by name
 * @typeParam Tasks - the signatures that `taskTypes` declares
 */
export interface TaskStarter<Commands = Unchecked, Tasks = Unchecked> {
  /**
   * Starts a task, and returns its id. A host runs the task's asynchronous function after this
   * command has been committed.
   *
   * The function runs at least once. If the task succeeds, the command named in `options.done`
   * receives the result. If the task fails, the command named in `options.failed` receives the
   * final error. The `done` or `failed` command takes effect exactly once.
   */
  task<
    Name extends keyof Declared<Tasks>,
    Done extends keyof Commands = never,
    Failed extends keyof Commands = never,
  >(
    name: Name,
    args: Readonly<TaskArguments<Declared<Tasks>[Name]>>,
    options?: TaskOptions<
      Accepting<
        Commands,
        Done,
        [result: TaskResult<Declared<Tasks>[Name]>, ...TaskArguments<Declared<Tasks>[Name]>]
      >,
      Accepting<Commands, Failed, [error: TaskError, ...TaskArguments<Declared<Tasks>[Name]>]>
    >,
  ): string
}

/** `this` in a query of a store with `initial`. */
export interface ShardQueryContext extends QueryContext {
  /** The number of the shard that runs the function. */
  readonly shard: ShardId
}

/**
 * `this` in a command of a store with `initial`.
 *
 * @typeParam Tasks - the signatures that `taskTypes` declares
 */
export interface ShardCommandContext<Tasks = Unchecked>
  extends CommandContext, ShardQueryContext, TaskStarter<UncheckedFunctions, Tasks> {
  /**
   * The string that the caller passed to `key()`, if any. The host has checked that the key belongs
   * to this shard.
   */
  readonly key: string | undefined
}

/** `this` in a query of a store with `perKey`. */
export interface KeyQueryContext extends ShardQueryContext {
  /** The key of the record. */
  readonly key: string
  /**
   * Whether the record existed before this call. If it did not, the command or query receives a
   * copy of `perKey` as its state.
   */
  readonly exists: boolean
}

/**
 * `this` in a migration of a store with `perKey`.
 *
 * @typeParam Commands - the commands of the store, by name
 */
export interface KeyMigrationContext<Commands = Unchecked> {
  /** The key of the record. */
  readonly key: string
  /** Returns the time that a majority of the hosts agree on, in milliseconds since 1970. */
  now(): number
  /**
   * Sets a durable timer that runs a command on this key. The command runs once, no earlier than
   * `delayMs` from now.
   *
   * The new timer replaces any timer of this key with the same `id`.
   */
  schedule<Name extends keyof Commands>(
    id: string,
    delayMs: number,
    command: Name,
    ...args: ArgumentsOf<Commands[Name]>
  ): void
  /** Deletes a timer or task of this key, and returns whether it existed. */
  cancel(id: string): boolean
  /**
   * Deletes the record and its timers when the current command or migration ends. The record's
   * tasks still run.
   */
  delete(): void
}

/**
 * `this` in a command of a store with `perKey`.
 *
 * Without type arguments, this type accepts any command or task name. Omit the type arguments in
 * helper functions that are declared outside the store's definition.
 *
 * @typeParam Commands - the commands of the store, by name
 * @typeParam Tasks - the signatures that `taskTypes` declares
 * @typeParam Callee - the result of `this.call`
 */
export interface KeyCommandContext<Commands = Unchecked, Tasks = Unchecked, Callee = Unchecked>
  extends KeyQueryContext, KeyMigrationContext<Commands>, TaskStarter<Commands, Tasks> {
  /**
   * Returns the commands and queries of another record with the same hash tag, including the
   * internal ones. They run synchronously, and their changes commit together with this command.
   *
   * Arguments and results are copies. If a called function throws, its changes are undone, and this
   * command may catch the error. The errors below fail the whole command, even if it catches them.
   *
   * @throws `INVALID_ARGUMENT` if the keys do not have the same hash tag, or a command of that key
   *   is already running.
   * @throws `UNAUTHORIZED` if the caller needs the store's option `allowCall`, and is not allowed.
   * @throws `LIMIT_EXCEEDED` beyond a depth of 8, 100 records, 1,000 calls, or 16 MiB of records on
   *   disk.
   * @throws `NOT_SUPPORTED` if the record's migration fails, or the store's partitioner could
   *   separate a hash tag.
   *
   * @example
   * ```ts
   * import { defineStore } from '@quorate/cluster'
   *
   * const accounts = defineStore({
   *   name: 'accounts',
   *   perKey: { cents: 0 },
   *   commands: {
   *     // For keys such as '{acme}/ada' and '{acme}/bob'.
   *     transfer(account, to: string, cents: number) {
   *       account.cents -= cents
   *       this.call(to).deposit(cents)
   *     },
   *     deposit(account, cents: number) {
   *       account.cents += cents
   *     },
   *   },
   *   internal: ['deposit'],
   * })
   * ```
   */
  call(key: string | readonly KeyPart[]): Callee
}

/** A use of `this.call`, as passed to the option `allowCall` of `defineStore`. */
export interface RecordCall {
  /** The user for whom the outermost command runs. */
  readonly user: string | undefined
  /** The key of the calling record. */
  readonly from: string
  /** The key of the called record. */
  readonly key: string
  /** The name of the called command or query. */
  readonly name: string
}
