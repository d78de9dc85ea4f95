// The types of `storeAdmin`, with which an application manages the timers, tasks and records of a
// custom store. The CLI command `quorate stores` offers the same operations.
import type { CallOptions, KeyPart, ShardId } from '@quorate/core'

/** A timer or task, as {@link StoreAdmin.listTimers} returns it. */
export interface StoreTimer {
  /** Whether this is a timer or a task. Timers and tasks share one namespace of IDs. */
  readonly kind: 'timer' | 'task'
  /** The shard that stores the timer or task. */
  readonly shard: ShardId
  /**
   * The ID of the timer or task. In a store with `perKey`, IDs are unique per key. In other stores,
   * they are unique per shard.
   */
  readonly id: string
  /** The key of the command that scheduled the timer or started the task. */
  readonly key?: string | undefined
  /** The current state. Only a task can be `running`. */
  readonly state: 'waiting' | 'running' | 'failed'
  /** The name of the timer's command, or the name of the task. */
  readonly name: string
  /**
   * A time in milliseconds since 1970, whose meaning depends on `state`. For `waiting`, it is the
   * due time. For `running`, it is the time at which another host may restart the task, unless the
   * host that runs it renews its lease. For `failed`, it is the time of the failure.
   */
  readonly atMs: number
  /** For a task, the number of attempts that have started. */
  readonly attempt?: number | undefined
  /** The user that the timer or task runs as. */
  readonly user?: string | undefined
  /** The most recent error of the timer or task. */
  readonly error?: string | undefined
  /** The cause of `error`. */
  readonly cause?: string | undefined
  /** Set if the timer or task has failed and {@link StoreAdmin.retryFailures} can run it again. */
  readonly canRetry?: true | undefined
  /**
   * The arguments of a failed timer or task that can be retried. Omitted if they are very large.
   */
  readonly args?: readonly unknown[] | undefined
  /**
   * The task's result or error. Present only if the task's `done` command (which receives the
   * result) or `failed` command (which receives the error) has thrown.
   */
  readonly result?: unknown
}

/** Selects the timers and tasks that match all given fields. */
export interface StoreTimerFilter extends CallOptions {
  /** Selects the timers and tasks with this ID. */
  readonly id?: string | undefined
  /** Selects the timers and tasks whose ID has this prefix. */
  readonly prefix?: string | undefined
  /** Selects the timers and tasks of this key. */
  readonly key?: string | readonly KeyPart[] | undefined
  /** Selects the timers and tasks in this shard. */
  readonly shard?: ShardId | undefined
  /** Selects the timers that run the command of this name, and the tasks of this name. */
  readonly name?: string | undefined
  /** Selects the timers and tasks that run as this user. */
  readonly user?: string | undefined
}

/** Options of {@link StoreAdmin.listTimers}. */
export interface ListTimersOptions extends StoreTimerFilter {
  /** Selects the timers and tasks in this state. */
  readonly state?: StoreTimer['state'] | undefined
  /**
   * The maximum number of timers and tasks in the page, up to 1,000.
   *
   * @defaultValue `100`
   */
  readonly limit?: number | undefined
  /** The cursor that the previous page returned in `next`. */
  readonly after?: string | undefined
}

/** A page of {@link StoreAdmin.listTimers}. */
export interface StoreTimersPage {
  /** The timers and tasks, sorted by shard, ID and key. */
  readonly rows: readonly StoreTimer[]
  /** The cursor to pass as `after` to get the next page. Absent on the last page. */
  readonly next?: string | undefined
}

/**
 * Options of {@link StoreAdmin.cancelTimer}.
 *
 * A store with `perKey` requires `key`. A store with `initial` requires either `key` or `shard`,
 * unless it has only one shard.
 */
export interface CancelTimerOptions extends CallOptions {
  /** The timer's key, which also selects its shard. */
  readonly key?: string | readonly KeyPart[] | undefined
  /** The timer's shard. */
  readonly shard?: ShardId | undefined
}

/**
 * Selects failures, which are timers and tasks that have failed. Pass `id` to select a single
 * failure, or `all` to select every match.
 *
 * Failures are processed in batches of 250, and `timeoutMs` applies to each batch.
 */
export interface FailureFilter extends StoreTimerFilter {
  /** Selects every failure that matches the other fields. */
  readonly all?: boolean | undefined
}

/** The result of {@link StoreAdmin.retryFailures} and {@link StoreAdmin.dismissFailures}. */
export interface FailureTotals {
  /** The number of failures that were retried or dismissed. */
  readonly count: number
  /** The number of failures that cannot be retried. They remain in the store. */
  readonly skipped: number
}

/**
 * A record of a store with `perKey`, as it is stored.
 *
 * @typeParam State - the type that the state has in the record's `version`
 */
export interface StoreRecord<State = Record<string, unknown>> {
  /** The record's key. A tuple key is returned in its encoded form, as one string. */
  readonly key: string
  /**
   * The store version that `state` belongs to. Until the record is migrated, this is lower than the
   * store's current version.
   */
  readonly version: number
  /**
   * Identifies the version and state that were read. Pass this value to a write to make the write
   * fail if the record has changed since the read.
   */
  readonly etag: string
  /** A copy of the state. */
  readonly state: State
  /** Why the record could not be migrated. */
  readonly failure?: string | undefined
}

/** The record that {@link StoreAdmin.putRecord} writes. You can also pass a {@link StoreRecord}. */
export interface RecordWrite {
  /** The key of the record to write. */
  readonly key: string | readonly KeyPart[]
  /**
   * The whole state, as JSON data. The store's schemas do not validate it. Pass `null` to delete
   * the record.
   */
  readonly state: object | null
  /**
   * The store version that `state` belongs to. If this is earlier than the current version, the
   * store migrates the record.
   *
   * @defaultValue The current version.
   */
  readonly version?: number | undefined
  /** The `etag` from an earlier read. The write fails if the record has changed since that read. */
  readonly etag?: string | undefined
}

/** Options of {@link StoreAdmin.putRecord}. */
export interface PutRecordOptions extends CallOptions {
  /** Lets a write without an `etag` replace an existing record. */
  readonly overwrite?: boolean | undefined
}

/** Options of {@link StoreAdmin.deleteRecord}. */
export interface DeleteRecordOptions extends CallOptions {
  /**
   * The `etag` from an earlier read. The deletion fails if the record has changed since that read.
   */
  readonly etag?: string | undefined
}

/**
 * A record as {@link StoreAdmin.exportRecords} yields it. Its JSON is a line of the CLI's files.
 *
 * @typeParam State - the type that the state has in the record's `version`
 */
export interface ExportedRecord<State = Record<string, unknown>> extends Omit<
  StoreRecord<State>,
  'etag'
> {
  /** With `forEdit`, identifies the version and state that were read. */
  readonly etag?: string | undefined
  /** Without `forEdit`, the record's timers and tasks, which run wherever they are imported. */
  readonly timers?: unknown
  /** The fields of `perKey` that a command has deleted. */
  readonly removed?: unknown
}

/** How far an import or export is. */
export interface TransferProgress {
  /** An import first checks all records, and then writes them. */
  readonly phase: 'check' | 'write' | 'export'
  /** The number of records that this phase has handled. */
  readonly records: number
  /** The part of this phase that is done, from 0 to 1. It is unknown during the check. */
  readonly progress?: number | undefined
}

/** Options of {@link StoreAdmin.exportRecords}. `timeoutMs` applies to each page of records. */
export interface ExportRecordsOptions extends CallOptions {
  /** Selects the records whose keys have this prefix. */
  readonly prefix?: string | readonly KeyPart[] | undefined
  /** Gives each record an `etag` instead of `timers`, so that an import detects later changes. */
  readonly forEdit?: boolean | undefined
  /** Called after each page of records. */
  readonly onProgress?: ((progress: TransferProgress) => void) | undefined
}

/**
 * The records for {@link StoreAdmin.importRecords}, which reads them more than once: an array, the
 * result of {@link StoreAdmin.exportRecords}, or a function that starts a new reading, such as a
 * generator function.
 */
export type RecordSource =
  | Iterable<RecordWrite | ExportedRecord<object>>
  | AsyncIterable<RecordWrite | ExportedRecord<object>>
  | (() =>
      | Iterable<RecordWrite | ExportedRecord<object>>
      | AsyncIterable<RecordWrite | ExportedRecord<object>>)

/** Options of {@link StoreAdmin.importRecords}. `timeoutMs` applies to each batch of records. */
export interface ImportRecordsOptions extends PutRecordOptions {
  /** Checks the records and counts the changes, but writes no record. */
  readonly dryRun?: boolean | undefined
  /** Called after each batch of records. */
  readonly onProgress?: ((progress: TransferProgress) => void) | undefined
}

/** The result of {@link StoreAdmin.importRecords}. */
export interface ImportTotals {
  /** The number of records that were read. */
  readonly records: number
  /** The number of keys that had no record. */
  readonly created: number
  /** The number of records that have replaced a different record. */
  readonly replaced: number
  /** The number of records that were already stored. */
  readonly unchanged: number
}

/**
 * Manages the timers, tasks and records of a custom store. See {@link storeAdmin}.
 *
 * A call that fails with `OUTCOME_UNKNOWN` or `ABORTED` may have taken effect. The methods for
 * records reject with `NOT_SUPPORTED` unless the store has `perKey`.
 */
export interface StoreAdmin {
  /**
   * Lists a page of timers and tasks. The shards are read at different times, so the page is not a
   * snapshot of the whole store.
   *
   * @throws `CONFLICT` if a reshard has moved the timers since the previous page.
   */
  listTimers(options?: ListTimersOptions): Promise<StoreTimersPage>
  /**
   * Cancels a timer or task, or deletes it if it has failed. Resolves with whether the timer or
   * task existed.
   */
  cancelTimer(id: string, options?: CancelTimerOptions): Promise<boolean>
  /**
   * Starts one retry of each selected failure. A failure is a failed timer, a failed task, or a
   * task's `done` or `failed` command that has thrown. The call does not wait for the retries to
   * finish.
   *
   * @throws `INVALID_ARGUMENT` if `all` is not set, and either `id` is missing or several failures
   *   match.
   */
  retryFailures(filter: FailureFilter): Promise<FailureTotals>
  /**
   * Deletes failed timers and tasks permanently.
   *
   * @throws `INVALID_ARGUMENT` if `all` is not set, and either `id` is missing or several failures
   *   match.
   */
  dismissFailures(filter: FailureFilter): Promise<FailureTotals>
  /**
   * Reads a record without running any of the store's queries or migrations. Resolves with
   * `undefined` if the record does not exist.
   *
   * @typeParam State - the expected type of the state, which is not checked at run time
   */
  getRecord<State = Record<string, unknown>>(
    key: string | readonly KeyPart[],
    options?: CallOptions,
  ): Promise<StoreRecord<State> | undefined>
  /**
   * Creates or replaces a record, and keeps its timers and tasks.
   *
   * @throws `CONFLICT` if the `etag` does not match, or if the key already has a record with
   *   different content and the write has neither `etag` nor `overwrite`.
   * @throws `INVALID_ARGUMENT` if the state is not JSON data, or if the record's version or type of
   *   state does not fit the store.
   * @throws `LIMIT_EXCEEDED` if the record is too large.
   */
  putRecord(
    record: RecordWrite,
    options?: PutRecordOptions,
  ): Promise<'created' | 'replaced' | 'deleted' | 'unchanged'>
  /**
   * Deletes a record and its timers, but lets its tasks finish. Resolves with whether the record
   * existed.
   *
   * @throws `CONFLICT` if the `etag` does not match.
   */
  deleteRecord(key: string | readonly KeyPart[], options?: DeleteRecordOptions): Promise<boolean>
  /**
   * Reads all records, in no particular order. Commands continue meanwhile, so the records are not
   * a snapshot of one moment. Each loop over the result reads the store again.
   *
   * @typeParam State - the expected type of the states, which is not checked at run time
   * @throws `LIMIT_EXCEEDED` after the last record, if some were too large. `details.keys` lists
   *   them.
   */
  exportRecords<State = Record<string, unknown>>(
    options?: ExportRecordsOptions,
  ): AsyncIterable<ExportedRecord<State>>
  /**
   * Checks all records against the store, and then reads them again to write them as
   * {@link StoreAdmin.putRecord} does. A record with `timers` replaces the stored timers and tasks.
   *
   * The writes are not atomic. If the import fails with `details.hasWritten`, repeat it: records
   * that are already stored count as unchanged. `details.index` is the position of a refused record.
   * An aborted import waits for its requests in flight before it rejects.
   *
   * @throws `INVALID_ARGUMENT` if a record is invalid or has the state `null`, if a key occurs
   *   twice, or if the records can be read only once.
   * @throws `CONFLICT` or `LIMIT_EXCEEDED` like {@link StoreAdmin.putRecord}.
   * @throws `NO_SPACE` if the records exceed the quota.
   */
  importRecords(records: RecordSource, options?: ImportRecordsOptions): Promise<ImportTotals>
}
