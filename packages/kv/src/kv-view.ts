// The application API: every call of a store or view, in one interface. `quorate` exports it as `Kv` (ADR 90).
import type { AbortOptions, CallOptions, Codec, Key } from '@quorate/core'
import type {
  BatchOptions,
  CompareAndSetResult,
  Expected,
  KeyBounds,
  KvEntry,
  KvEvent,
  KvStatus,
  KvValue,
  ReadOptions,
  ScanOptions,
  Transaction,
  TransactionOp,
  TransactionResult,
} from './kv.ts'
import type {
  ElectOptions,
  ElectedLeader,
  Leadership,
  Lease,
  LeaseOptions,
  Lock,
  LockOptions,
  PeriodOptions,
  SemaphoreOptions,
  UnlimitedWait,
} from './kv-locks.ts'
import type {
  CountOptions,
  DeleteRangeOptions,
  IncrementOptions,
  KvPutOptions,
  KvPutResult,
  KvWatchOptions,
  KvWriteResult,
  StepTransactionResult,
  TakeOptions,
  TouchOptions,
  TransactionStep,
  TransactionStepResult,
  WriteOptions,
  WriteStep,
} from './kv-store.ts'
import type {
  AtomicallyOptions,
  KvCondition,
  KvTransaction,
  TransactOptions,
} from './kv-transaction.ts'
import type { KvSchema } from './schema.ts'
import type { KvKey } from './tuple.ts'

/** Options of `page`. Pass the same bounds and direction for every page. */
export interface PageOptions extends KeyBounds<KvKey>, ReadOptions {
  /** The most entries of the page, at least 1. Default 100. */
  readonly limit?: number | undefined
  /** The cursor of the previous page. For the first page, omit it, or pass `null` or an empty string. */
  readonly cursor?: string | null | undefined
  /** Pages in descending order. Default `false`. */
  readonly reverse?: boolean | undefined
}

/** A page of entries. */
export interface KvPage<V = Uint8Array> {
  /** The entries, in key order. */
  readonly entries: readonly KvEntry<V>[]
  /** Continues after the last entry; `undefined` on the last page. It is URL-safe, never expires, and reveals that entry's key. */
  readonly cursor: string | undefined
}

/** A key was set. */
export interface KvPutEvent<V = Uint8Array> extends KvEvent<V> {
  /** Narrows the type of `value`. */
  readonly type: 'put'
  /** The new value. */
  readonly value: V
}

/** A key was deleted or has expired. */
export interface KvDeleteEvent<V = Uint8Array> extends KvEvent<V> {
  /** Narrows the type of `value`. */
  readonly type: 'delete'
  /** A deleted key has no value. */
  readonly value: undefined
}

/** The events of a watch. Iterate it once. */
export interface KvWatch<V = Uint8Array> extends AsyncIterable<KvPutEvent<V> | KvDeleteEvent<V>> {
  /**
   * Resolves once the hosts have fixed the start of the watch, whether or not it is being iterated. Await it before
   * asking another client to write. Rejects if the watch cannot start.
   */
  readonly ready: Promise<void>
}

/** Options of a scan without values. */
export interface KeysOnlyScanOptions<K = Key> extends ScanOptions<K> {
  /** Values are not read or decoded: `value` is an empty `Uint8Array`. */
  readonly keysOnly: true
}

/** The result of each step of a transaction, by position. */
export type StepResults<
  Steps extends readonly TransactionStep<unknown, KvKey>[],
  V = Uint8Array,
> = {
  readonly [At in keyof Steps]: Extract<TransactionStepResult<V>, Pick<Steps[At], 'type'>>
}

/** A transaction whose `do` steps are listed one by one. */
export interface ListedTransaction<
  V,
  Do extends readonly TransactionOp<V, KvKey>[],
> extends Transaction<V, TransactionOp<V, KvKey>, KvCondition<V, KvKey>> {
  /** The steps to run if the conditions hold. */
  readonly do: Do
}

/** The result of a {@link ListedTransaction}: checking `succeeded` narrows `results` to a tuple. */
export type ListedResult<
  V,
  Do extends readonly TransactionStep<unknown, KvKey>[],
> = TransactionResult<V> &
  (
    | {
        /** The conditions held. */
        readonly succeeded: true
        /** The results of the `do` steps. */
        readonly results: number extends Do['length'] ? unknown : StepResults<Do, V>
      }
    | {
        /** A condition did not hold. */
        readonly succeeded: false
      }
  )

/**
 * A store, or a view of the keys under a prefix. `quorate` exports this type as `Kv`. In a view, keys and lock names are relative
 * to the prefix.
 *
 * Only the library creates stores and views, so this type may gain methods. To put the API on another database, implement `KvEngine`.
 *
 * @typeParam In - the values that writes accept
 * @typeParam Out - the values that reads return
 */
export interface KvView<In = KvValue, Out = Uint8Array> {
  /**
   * Returns a view of the keys under `prefix`, with the same kind of values. No separator is added to a string.
   *
   * @throws QuorateError `INVALID_ARGUMENT` for a lone surrogate, `LIMIT_EXCEEDED` if the prefix is longer than a key
   */
  at(prefix: KvKey): KvView<In, Out>
  /**
   * Returns a view whose values are JSON that `schema` validates. An invalid write fails with `INVALID_ARGUMENT`, and an invalid
   * stored value fails its read with `MALFORMED`; `details.issues` lists the causes. The schema must be synchronous, and
   * must accept the JSON of its own output.
   *
   * @example
   * ```ts
   * const users = kv.at('users/', z.object({ name: z.string() }))
   * await users.put('ada', { name: 'Ada' })
   * ```
   */
  at<I, O>(prefix: KvKey, schema: KvSchema<I, O>): KvView<I, O>
  /** Returns a view whose values `codec` encodes, such as `jsonCodec<T>()` or `textCodec()`. */
  at<T>(prefix: KvKey, codec: Codec<T>): KvView<T, T>
  /**
   * Reads the entry of a key; `undefined` if the key does not exist.
   *
   * @throws QuorateError `TIMEOUT`, `ABORTED`, `INVALID_ARGUMENT`; `MALFORMED` if the view cannot decode the value
   */
  get(key: KvKey, options?: ReadOptions): Promise<KvEntry<Out> | undefined>
  /**
   * Sets the value of a key. Without `ttlMs`, the key no longer expires.
   *
   * @throws QuorateError `OUTCOME_UNKNOWN` if the write may have been applied. After `INVALID_ARGUMENT`, `LIMIT_EXCEEDED`,
   * `TIMEOUT`, `UNAVAILABLE`, `NO_SPACE` and `ABORTED` it was not
   *
   * @example
   * ```ts
   * await kv.put('sessions/17', 'guest', { ttlMs: 60_000 })
   * ```
   */
  put(key: KvKey, value: In, options?: KvPutOptions): Promise<KvPutResult<Out>>
  /** Deletes a key, and resolves with whether it existed. Errors are those of `put`. */
  delete(key: KvKey, options?: CallOptions): Promise<boolean>
  /** Deletes a key, and resolves with its last entry. */
  delete(key: KvKey, options: TakeOptions): Promise<KvEntry<Out> | undefined>
  /**
   * Runs a function as a strictly serializable transaction over any keys, and resolves with its result. After a conflict the function
   * runs again, so it must have no other side effects. If it throws, nothing is written; the error is passed on if its reads were
   * consistent, and causes a retry otherwise.
   *
   * @throws QuorateError `OUTCOME_UNKNOWN` or `SESSION_EXPIRED` if it may have committed. After any other error it has not:
   * `TIMEOUT`, `LIMIT_EXCEEDED`, `NO_SPACE`, `NOT_SUPPORTED` while a host runs an older release, or `INVALID_ARGUMENT` if the
   * function lacks an `await` or writes its own keys without `tx`
   *
   * @example
   * ```ts
   * // `accounts` is a view whose values are numbers.
   * await accounts.atomically(async (tx) => {
   *   const [ann = 0, bob = 0] = await Promise.all([tx.get('ann'), tx.get('bob')])
   *   if (ann < 30) throw new Error('insufficient funds')
   *   tx.put('ann', ann - 30)
   *   tx.put('bob', bob + 30)
   * })
   * ```
   */
  atomically<T>(
    run: (tx: KvTransaction<In, Out>) => T | Promise<T>,
    options?: AtomicallyOptions,
  ): Promise<T>
  /**
   * Reads one page of a range, and the cursor of the next page. A page that spans shards is not read at one point in time.
   *
   * @throws QuorateError `INVALID_ARGUMENT` for a malformed cursor or limit, and the errors of `get`
   *
   * @example
   * ```ts
   * const first = await kv.page({ prefix: 'users/', limit: 20 })
   * if (first.cursor) await kv.page({ prefix: 'users/', limit: 20, cursor: first.cursor })
   * ```
   */
  page(options?: PageOptions): Promise<KvPage<Out>>
  /** Iterates over keys and their versions, without values. */
  scan(options: KeysOnlyScanOptions<KvKey>): AsyncIterable<KvEntry>
  /** Iterates over entries in the byte order of their keys. The scan as a whole is not read at one point in time. */
  scan(options?: ScanOptions<KvKey>): AsyncIterable<KvEntry<Out>>
  /**
   * Reports each change once, and each shard's changes in order. That includes every write that begins after this call through the
   * same store or client, and every write of any client after {@link KvWatch.ready}.
   *
   * @throws QuorateError `COMPACTED` if the changes since `after` are no longer retained: read the keys again and start a new
   * watch; `LIMIT_EXCEEDED` if `callsMax` calls are in flight at its start, or later for 20 seconds; `UNAVAILABLE` if the host
   * cannot confirm the user's permissions
   */
  watch(options?: KvWatchOptions<Uint8Array, KvKey>): KvWatch<Out>
  /**
   * Reads several keys, and returns their entries in the same order. The keys of one shard, and in a linearizable read those with
   * one `{tag}`, are read at one point in time, up to 4,096 keys and 1 MiB.
   *
   * @throws QuorateError as for `get`; also `TIMEOUT` if values of more than 1 MiB keep changing
   */
  getMany(
    keys: readonly KvKey[],
    options?: ReadOptions,
  ): Promise<readonly (KvEntry<Out> | undefined)[]>
  /**
   * Adds to a decimal integer, and resolves with the sum. An absent key counts as 0.
   *
   * @throws QuorateError `INVALID_ARGUMENT` if the value is not an integer, the sum would leave ±(2^53 − 1), or the view's schema
   * has a bound in that direction; otherwise as for `put`
   */
  increment(key: KvKey, by?: number, options?: IncrementOptions): Promise<number>
  /**
   * Changes the TTL of a key, and resolves with whether the key existed. The key gets a new version, and watches report it.
   *
   * @throws QuorateError as for `put`; `NOT_SUPPORTED` while a host runs a release without `touch`
   */
  touch(key: KvKey, options: TouchOptions): Promise<boolean>
  /** Sets a value if the key holds what is expected; `undefined` deletes the key. Without `ttlMs`, the key no longer expires. */
  compareAndSet(
    key: KvKey,
    expected: Expected<In>,
    value: In | undefined,
    options?: WriteOptions,
  ): Promise<CompareAndSetResult<Out>>
  /** Counts keys on the hosts, in steps of up to 4,096 keys. The sum is not read at one point in time, and `timeoutMs` applies to each step. */
  count(options?: CountOptions<KvKey>): Promise<number>
  /**
   * Deletes all keys of a range, and resolves with their number. It is not atomic: it deletes up to 1,000 keys per step, `timeoutMs`
   * applies to each step, and a key that is written meanwhile may survive. It is safe to retry.
   *
   * @throws QuorateError `INVALID_ARGUMENT` for `prefix` with `start` or `end`, or without any bound (`{ start: '' }` selects
   * all keys); otherwise as for `put`, with the number of deleted keys in `details.deleted`
   */
  deleteRange(options: DeleteRangeOptions<KvKey>): Promise<number>
  /**
   * Writes several keys, and resolves with a result for each. The writes of one shard are applied together; with `atomic`, all are.
   *
   * @throws QuorateError the error of one shard, with each write's result or error in `details.results`; for an atomic batch
   * across shards, as for `transact`
   */
  batch(
    ops: readonly WriteStep<In, KvKey>[],
    options?: BatchOptions,
  ): Promise<readonly KvWriteResult[]>
  /**
   * Checks conditions and runs one of two lists of steps, atomically and without reading first.
   *
   * @throws QuorateError as for `put`; `CROSS_SHARD` while a host runs a release without commits across shards; `OUTCOME_UNKNOWN`
   * with `details.version` if it was applied, but the view cannot decode a value that it read
   */
  transact<Do extends readonly TransactionOp<In, KvKey>[] | []>(
    transaction: ListedTransaction<In, Do>,
    options?: TransactOptions,
  ): Promise<ListedResult<Out, Do>>
  /** Runs a transaction whose steps are not listed one by one. */
  transact(
    transaction: Transaction<In, TransactionOp<In, KvKey>, KvCondition<In, KvKey>>,
    options?: TransactOptions,
  ): Promise<TransactionResult<Out>>
  /** Runs a transaction whose steps can also change and keep TTLs. */
  transact(
    transaction: Transaction<In, TransactionStep<In, KvKey>, KvCondition<In, KvKey>>,
    options?: TransactOptions,
  ): Promise<StepTransactionResult<Out>>
  /**
   * Waits for a lock. Callers get it in order of arrival, and a queued caller waits through outages.
   *
   * @param name - a string of 1 to 256 bytes, including the view's prefix
   * @throws QuorateError `ABORTED`, `LIMIT_EXCEEDED` if 1,000 callers are waiting, `INVALID_ARGUMENT`, `INVALID_OPTIONS`, and the
   * errors of `put`
   */
  lock(name: string, options?: LockOptions & UnlimitedWait): Promise<Lock>
  /**
   * Waits for a lock for at most `waitMs`, and then resolves with `undefined`.
   *
   * @throws QuorateError also `TIMEOUT` after `waitMs`, if writes take most of `ttlMs`
   */
  lock(name: string, options?: LockOptions): Promise<Lock | undefined>
  /** Waits for one of several permits, as for a lock. The fencing token exceeds that of every earlier holder of the same permit. */
  semaphore(name: string, options: SemaphoreOptions & UnlimitedWait): Promise<Lock>
  /** Waits for a permit for at most `waitMs`. */
  semaphore(name: string, options: SemaphoreOptions): Promise<Lock | undefined>
  /**
   * Runs a job unless it has finished in the current period, and resolves with whether this caller ran it. Callers wait while
   * another caller runs the job. The next caller takes over after a failure, or `ttlMs` after a crash.
   *
   * @throws the errors of `run` and of `lock`
   */
  oncePerPeriod(
    name: string,
    options: PeriodOptions,
    run: (leadership: Leadership) => Promise<void> | void,
  ): Promise<boolean>
  /**
   * Starts a lease, whose keys exist for as long as this process renews them.
   *
   * @throws QuorateError as for `touch`
   */
  lease(options?: LeaseOptions): Promise<Lease<In>>
  /**
   * Joins an election, and calls `lead` while this candidate leads. After losing the leadership, the caller is a candidate again
   * once `lead` has ended. Resolves when `lead` ends by itself, or `signal` is aborted.
   *
   * @throws the errors of `lead` while it leads; QuorateError `CLOSED`, `INVALID_ARGUMENT`, `INVALID_OPTIONS`
   */
  elect(
    name: string,
    options: ElectOptions,
    lead: (leadership: Leadership) => Promise<void> | void,
  ): Promise<void>
  /** Reads the leader of an election; `undefined` if there is none. */
  leader(name: string, options?: CallOptions): Promise<ElectedLeader | undefined>
  /** Reports the leader of an election, now and after each change, until `signal` is aborted. */
  watchLeader(name: string, options?: AbortOptions): AsyncIterable<ElectedLeader | undefined>
  /** Reads the status of the whole store: hosts, shards and running jobs. */
  status(options?: CallOptions): Promise<KvStatus>
  /**
   * Returns a view of the same keys whose values `codec` encodes.
   *
   * @deprecated Use `at('', codec)`, which also refuses values that JSON would change.
   */
  withCodec<T>(codec: Codec<T>): KvView<T, T>
  /**
   * The log time at which a version of a key expires; `undefined` if the key has changed. Engines and users are refused.
   *
   * @internal
   */
  storedExpiry?(key: Key, version: number, options: CallOptions): Promise<number | undefined>
}
