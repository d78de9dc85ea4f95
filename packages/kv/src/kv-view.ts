// Typed views of a key prefix; a whole store is the view of the empty prefix. `KvStore` does not have these members,
// because adapters accept other implementations of it.
import type { CallOptions, Codec, Key } from '@quorate/core'
import type {
  KvEntry,
  KvEvent,
  KvValue,
  ScanOptions,
  Transaction,
  TransactionOp,
  TransactionResult,
} from './kv.ts'
import type {
  KvStore,
  KvWatchOptions,
  StepTransactionResult,
  TransactionStep,
  TransactionStepResult,
} from './kv-store.ts'
import type {
  AtomicallyOptions,
  KvCondition,
  KvTransaction,
  TransactOptions,
} from './kv-transaction.ts'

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
export interface KeysOnlyScanOptions extends ScanOptions {
  /** Values are not read or decoded: `value` is an empty `Uint8Array`. */
  readonly keysOnly: true
}

/** The result of each step of a transaction, by position. */
export type StepResults<Steps extends readonly TransactionStep<unknown>[], V = Uint8Array> = {
  readonly [At in keyof Steps]: Extract<TransactionStepResult<V>, Pick<Steps[At], 'type'>>
}

/** A transaction whose `do` steps are listed one by one. */
export interface ListedTransaction<V, Do extends readonly TransactionOp<V>[]> extends Transaction<
  V,
  TransactionOp<V>,
  KvCondition<V>
> {
  /** The steps to run if the conditions hold. */
  readonly do: Do
}

/** The result of a {@link ListedTransaction}: checking `succeeded` narrows `results` to a tuple. */
export type ListedResult<V, Do extends readonly TransactionStep<unknown>[]> = TransactionResult<V> &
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

/** The keys under a prefix, with values of one type. Keys in arguments and results are relative to the prefix. */
export interface KvView<In = KvValue, Out = Uint8Array> extends KvStore<In, Out> {
  /**
   * A view of the keys under `prefix`, with the values of this view. No separator is added.
   *
   * @throws QuorateError `INVALID_ARGUMENT` for a lone surrogate, `LIMIT_EXCEEDED` if the prefix is longer than a key
   */
  at(prefix: Key): KvView<In, Out>
  /** A view of the keys under `prefix`, whose values are encoded by `codec`. */
  at<T>(prefix: Key, codec: Codec<T>): KvView<T, T>
  /** The same keys, with values that are encoded by `codec`. */
  withCodec<T>(codec: Codec<T>): KvView<T, T>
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
   * The log time at which a version of a key expires; `undefined` if the key has changed. Engines and users are refused.
   *
   * @internal
   */
  storedExpiry?(key: Key, version: number, options: CallOptions): Promise<number | undefined>
  /** Runs a transaction whose results have the types of its steps. */
  transact<Do extends readonly TransactionOp<In>[] | []>(
    transaction: ListedTransaction<In, Do>,
    options?: TransactOptions,
  ): Promise<ListedResult<Out, Do>>
  /** Runs a transaction, as {@link KvOperations.transact}, with any conditions. */
  transact(
    transaction: Transaction<In, TransactionOp<In>, KvCondition<In>>,
    options?: TransactOptions,
  ): Promise<TransactionResult<Out>>
  /** Runs a transaction whose steps can also change and keep TTLs. */
  transact(
    transaction: Transaction<In, TransactionStep<In>, KvCondition<In>>,
    options?: TransactOptions,
  ): Promise<StepTransactionResult<Out>>
  /** Lists keys and their versions in byte order. */
  scan(options: KeysOnlyScanOptions): AsyncIterable<KvEntry>
  /** Lists entries in byte order, as {@link KvOperations.scan}. */
  scan(options?: ScanOptions): AsyncIterable<KvEntry<Out>>
  /**
   * Starts a watch, as {@link KvOperations.watch}. It reports every write that begins after this call through the same
   * store or client, and every write of any client after {@link KvWatch.ready}.
   */
  watch(options?: KvWatchOptions): KvWatch<Out>
}
