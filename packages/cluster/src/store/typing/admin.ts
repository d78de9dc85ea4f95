// What programs can do with the timers, tasks and records of a custom store, as `quorate stores` does.
import type { CallOptions, KeyPart, ShardId } from '@quorate/core'

/** A timer or task, as {@link StoreAdmin.listTimers} returns it. */
export interface StoreTimer {
  /** Timers and tasks share their IDs. */
  readonly kind: 'timer' | 'task'
  /** The shard that holds it. */
  readonly shard: ShardId
  /** Unique within its key in a store with `perKey`, and otherwise within its shard. */
  readonly id: string
  /** The key of the command that has scheduled it. */
  readonly key?: string | undefined
  /** Only a task can be `running`. */
  readonly state: 'waiting' | 'running' | 'failed'
  /** The name of the command or task that it runs. */
  readonly name: string
  /** When it is due or has failed, or when the lease of a running task ends, in milliseconds since 1970. */
  readonly atMs: number
  /** The number of a task's attempts that have started. */
  readonly attempt?: number | undefined
  /** The user as whom it runs. */
  readonly user?: string | undefined
  /** The last error. */
  readonly error?: string | undefined
  /** The cause of that error. */
  readonly cause?: string | undefined
  /** Set if {@link StoreAdmin.retryFailures} can run it again. */
  readonly canRetry?: true | undefined
  /** The arguments of a failure that can be retried, unless they are very large. */
  readonly args?: readonly unknown[] | undefined
  /** For a failed outcome command, the result or error of its task. */
  readonly result?: unknown
}

/** Selects the timers and tasks that match all given fields. */
export interface StoreTimerFilter extends CallOptions {
  /** Only those with this ID. */
  readonly id?: string | undefined
  /** Only those whose ID has this prefix. */
  readonly prefix?: string | undefined
  /** Only those of this key. */
  readonly key?: string | readonly KeyPart[] | undefined
  /** Only those of this shard. */
  readonly shard?: ShardId | undefined
  /** Only timers of this command, and tasks of this name. */
  readonly name?: string | undefined
  /** Only those that run as this user. */
  readonly user?: string | undefined
}

/** Options of {@link StoreAdmin.listTimers}. */
export interface ListTimersOptions extends StoreTimerFilter {
  /** Only those in this state. */
  readonly state?: StoreTimer['state'] | undefined
  /**
   * The most rows of the page, up to 1,000.
   *
   * @defaultValue `100`
   */
  readonly limit?: number | undefined
  /** The `next` of the previous page. */
  readonly after?: string | undefined
}

/** A page of {@link StoreAdmin.listTimers}. */
export interface StoreTimersPage {
  /** Sorted by shard, ID and key. */
  readonly rows: readonly StoreTimer[]
  /** The `after` of the next page; absent on the last page. */
  readonly next?: string | undefined
}

/** Options of {@link StoreAdmin.cancelTimer}. A store with `perKey` needs `key`, and another store with several shards `key` or `shard`. */
export interface CancelTimerOptions extends CallOptions {
  /** The timer's key, which also selects its shard. */
  readonly key?: string | readonly KeyPart[] | undefined
  /** The timer's shard. */
  readonly shard?: ShardId | undefined
}

/** Selects failures: one by its `id`, or many with `all`. `timeoutMs` applies to each 250 failures. */
export interface FailureFilter extends StoreTimerFilter {
  /** Selects every failure that matches the other fields. */
  readonly all?: boolean | undefined
}

/** The result of {@link StoreAdmin.retryFailures} and {@link StoreAdmin.dismissFailures}. */
export interface FailureTotals {
  /** The number of failures that were retried or dismissed. */
  readonly count: number
  /** The number of failures that cannot be retried, and stay. */
  readonly skipped: number
}

/**
 * A record of a store with `perKey`, as it is stored.
 *
 * @typeParam State - the state in the record's `version`
 */
export interface StoreRecord<State = Record<string, unknown>> {
  /** The key. A tuple key is one string. */
  readonly key: string
  /** The store version that `state` belongs to. It is an earlier one until the record is migrated. */
  readonly version: number
  /** Identifies the version and state that were read. */
  readonly etag: string
  /** A copy of the state. */
  readonly state: State
  /** Why the record could not be migrated. */
  readonly failure?: string | undefined
}

/** What {@link StoreAdmin.putRecord} writes. A {@link StoreRecord} is one. */
export interface RecordWrite {
  /** Which record to write. */
  readonly key: string | readonly KeyPart[]
  /** The whole state, as JSON data. No schema checks it. `null` deletes the record. */
  readonly state: object | null
  /**
   * The store version that `state` belongs to. The store migrates a record of an earlier version.
   *
   * @defaultValue The current version.
   */
  readonly version?: number | undefined
  /** Makes the write fail if the record has changed since it was read. */
  readonly etag?: string | undefined
}

/** Options of {@link StoreAdmin.putRecord}. */
export interface PutRecordOptions extends CallOptions {
  /** Lets a write without an `etag` replace an existing record. */
  readonly overwrite?: boolean | undefined
}

/** Options of {@link StoreAdmin.deleteRecord}. */
export interface DeleteRecordOptions extends CallOptions {
  /** Makes the deletion fail if the record has changed since it was read. */
  readonly etag?: string | undefined
}

/**
 * Manages the timers, tasks and records of a custom store. See {@link storeAdmin}.
 *
 * A change that fails with `OUTCOME_UNKNOWN` or `ABORTED` may have taken effect. The methods for records
 * reject with `NOT_SUPPORTED` unless the store has `perKey`.
 */
export interface StoreAdmin {
  /**
   * Lists a page of timers and tasks. Each shard is read at its own moment.
   *
   * @throws `CONFLICT` if a reshard has moved the timers since the previous page.
   */
  listTimers(options?: ListTimersOptions): Promise<StoreTimersPage>
  /** Cancels a timer or task, or dismisses its failure. Resolves with whether it existed. */
  cancelTimer(id: string, options?: CancelTimerOptions): Promise<boolean>
  /**
   * Runs failed timers, tasks and outcome commands again, each once. It does not wait for their results.
   *
   * @throws `INVALID_ARGUMENT` without `all`, if `id` is missing or several failures match.
   */
  retryFailures(filter: FailureFilter): Promise<FailureTotals>
  /**
   * Deletes failed timers and tasks permanently.
   *
   * @throws `INVALID_ARGUMENT` without `all`, if `id` is missing or several failures match.
   */
  dismissFailures(filter: FailureFilter): Promise<FailureTotals>
  /**
   * Reads a record without running a function of the store. Resolves with `undefined` if there is none.
   *
   * @typeParam State - the expected state, which is not checked
   */
  getRecord<State = Record<string, unknown>>(
    key: string | readonly KeyPart[],
    options?: CallOptions,
  ): Promise<StoreRecord<State> | undefined>
  /**
   * Creates or replaces a record, and keeps its timers and tasks.
   *
   * @throws `CONFLICT` if the `etag` does not match, or if a different record exists and the write has neither `etag` nor `overwrite`.
   * @throws `INVALID_ARGUMENT` if the state is not JSON data, or does not fit the store's version.
   * @throws `LIMIT_EXCEEDED` if the record is too large.
   */
  putRecord(
    record: RecordWrite,
    options?: PutRecordOptions,
  ): Promise<'created' | 'replaced' | 'deleted' | 'unchanged'>
  /**
   * Deletes a record and its timers, and lets its tasks finish. Resolves with whether it existed.
   *
   * @throws `CONFLICT` if the `etag` does not match.
   */
  deleteRecord(key: string | readonly KeyPart[], options?: DeleteRecordOptions): Promise<boolean>
}
