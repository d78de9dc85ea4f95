// The public types of `atomically`, and the options of transactions over any keys.
import type { CallOptions, Key, ShardId } from '@quorate/core'
import type { Condition, KvEntry, KvOperations, KvValue, ScanOptions } from './kv.ts'
import type { WriteStep } from './kv-store.ts'
import type { KvKey } from './tuple.ts'

/** Options of `atomically`. `timeoutMs` covers all attempts; default 10,000. */
export interface AtomicallyOptions extends CallOptions {
  /** Whether `tx.getEntry` returns the remaining TTL of a stored key as `ttlMs`. Default `false`. */
  readonly lifetimes?: boolean | undefined
  /**
   * Awaited before each request of the commit protocol, so that tests can stop a caller there. A client with this
   * option coordinates its commit itself.
   *
   * @internal
   */
  readonly onPhase?:
    | ((
        phase: 'reserve' | 'prepare' | 'decide' | 'resolve',
        shard: ShardId,
      ) => void | Promise<void>)
    | undefined
}

/** Options of `transact`. */
export interface TransactOptions extends Omit<AtomicallyOptions, 'lifetimes'> {
  /** Rejects with `CROSS_SHARD` if the keys are in several shards, so all writes get one version. Default `false`. */
  readonly singleShard?: boolean | undefined
}

/** When a buffered write expires. */
export interface TransactionPutOptions {
  /** The TTL of the key in milliseconds, or `'keep'` for its current expiry. Default: no TTL. */
  readonly ttlMs?: number | 'keep' | undefined
}

/** The bounds, order and limit of `tx.scan`. The transaction sets the deadline and consistency. */
export type TransactionScanOptions = Omit<
  ScanOptions<KvKey>,
  keyof CallOptions | 'consistency' | 'lifetimes' | 'shard' | 'keysOnly'
>

/**
 * One attempt of a transaction. Reads see its own writes, which are buffered until the commit. A view of the same store as the first
 * argument selects the prefix and codec; the default is the view whose `atomically` was called. Only the library creates
 * transactions, so this type may gain methods.
 */
export interface KvTransaction<In = KvValue, Out = Uint8Array> {
  /** The value of a key, or `undefined`. Concurrent reads of one shard share a request. */
  get(key: KvKey): Promise<Out | undefined>
  /** The value of a key of a view, or `undefined`. */
  get<I, O>(view: KvOperations<I, O>, key: KvKey): Promise<O | undefined>
  /** The entry of a key, or `undefined`. An uncommitted write has version 0. */
  getEntry(key: KvKey): Promise<KvEntry<Out> | undefined>
  /** The entry of a key of a view, or `undefined`. */
  getEntry<I, O>(view: KvOperations<I, O>, key: KvKey): Promise<KvEntry<O> | undefined>
  /** Iterates over a range, with the writes made before the iteration. Any change to the iterated part is a conflict. */
  scan(options?: TransactionScanOptions): AsyncIterable<KvEntry<Out>>
  /** Iterates over a range of a view. */
  scan<I, O>(view: KvOperations<I, O>, options?: TransactionScanOptions): AsyncIterable<KvEntry<O>>
  /** Sets a value at commit. */
  put(key: KvKey, value: In, options?: TransactionPutOptions): void
  /** Sets a value of a view at commit. */
  put<I, O>(
    view: KvOperations<I, O>,
    key: KvKey,
    value: NoInfer<I>,
    options?: TransactionPutOptions,
  ): void
  /** Deletes a key at commit. */
  delete(key: KvKey): void
  /** Deletes a key of a view at commit. */
  delete<I, O>(view: KvOperations<I, O>, key: KvKey): void
  /**
   * Adds to a decimal integer at commit, without reading it, so other increments do not invalidate the transaction. Transactions take turns
   * only for counters outside the shard of their first counter. An absent key counts as 0, and the key keeps its TTL.
   * The transaction fails with `INVALID_ARGUMENT` if the value is not an integer.
   *
   * @param by - a safe integer; default 1
   */
  increment(key: KvKey, by?: number): void
  /** Adds to a decimal integer of a view at commit. */
  increment<I, O>(view: KvOperations<I, O>, key: KvKey, by?: number): void
  /**
   * Buffers any step, for a key that the transaction has not written and does not use again.
   *
   * @internal
   */
  finishKey(step: WriteStep<In>): void
}

/** A condition on a decimal integer, as `increment` and `jsonCodec` store it. An absent key counts as 0; another value fails. */
export interface IntegerCondition<K = Key> {
  /** The key whose value is the left side. */
  readonly key: K
  /** The right side, a safe integer. */
  readonly integer: number
  /** Default `=`. */
  readonly relation?: '=' | '!=' | '<' | '<=' | '>' | '>=' | undefined
}

/** The condition that a key does not exist. */
export interface AbsentCondition<K = Key> {
  /** The key to check. */
  readonly key: K
  /** `false`: the key must exist. */
  readonly absent: boolean
}

/** Any condition of `transact`. */
export type KvCondition<V = KvValue, K = Key> =
  | Condition<V, K>
  | IntegerCondition<K>
  | AbsentCondition<K>
