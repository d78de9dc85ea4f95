// The public types of `atomically`, and the options of transactions over any keys.
import type { CallOptions, Key, ShardId } from '@quorate/core'
import type { Condition, KvEntry, KvValue, ScanOptions } from './kv.ts'
import type { WriteStep } from './kv-store.ts'
import type { KvKey } from './tuple.ts'

/** A store or a result of its method `at`. A transaction takes the prefix and the types of values from it. */
export interface TransactionView<In, Out> {
  /** Reads the entry of a key; see `KvView.get`. */
  get(key: KvKey): Promise<KvEntry<Out> | undefined>
  /** Sets the value of a key; see `KvView.put`. */
  put(key: KvKey, value: In): Promise<unknown>
}

/**
 * Options of `atomically`.
 *
 * `timeoutMs` covers all attempts, and defaults to 10,000.
 */
export interface AtomicallyOptions extends CallOptions {
  /**
   * Whether `tx.getEntry` returns the remaining TTL of a stored key as `ttlMs`.
   *
   * @defaultValue `false`
   */
  readonly lifetimes?: boolean | undefined
  /** @hidden */
  readonly strictHelpers?: true | undefined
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
export interface TransactOptions extends Omit<AtomicallyOptions, 'lifetimes' | 'strictHelpers'> {
  /**
   * Rejects with `CROSS_SHARD` if the keys are in several shards, so all writes get one version.
   *
   * @defaultValue `false`
   */
  readonly singleShard?: boolean | undefined
}

/** Options of `tx.put`. */
export interface TransactionPutOptions {
  /**
   * The TTL of the key in milliseconds, or `'keep'` for its current expiry.
   *
   * @defaultValue no TTL
   */
  readonly ttlMs?: number | 'keep' | undefined
}

/**
 * The bounds, order and limit of `tx.scan`.
 *
 * The transaction sets the deadline and consistency.
 */
export type TransactionScanOptions = Omit<
  ScanOptions<KvKey>,
  keyof CallOptions | 'consistency' | 'lifetimes' | 'shard' | 'keysOnly'
>

/**
 * The reads and writes of one attempt of `atomically`.
 *
 * Writes are buffered until the commit, and later reads of the transaction see them.
 *
 * Each method takes a view of the same store as an optional first argument, which selects the
 * prefix and codec. The default is the view whose `atomically` was called.
 *
 * Only the library creates transactions, so this type may gain methods.
 *
 * @example
 * ```ts
 * const stock = kv.at('stock/', z.number())
 * const orders = kv.at('orders/', z.object({ item: z.string() }))
 * await kv.atomically(async (tx) => {
 *   const left = await tx.get(stock, 'tea')
 *   if (!left) throw new Error('sold out')
 *   tx.put(stock, 'tea', left - 1)
 *   tx.put(orders, '17', { item: 'tea' })
 * })
 * ```
 */
export interface KvTransaction<In = KvValue, Out = Uint8Array> {
  /**
   * Reads the value of a key.
   *
   * Concurrent reads of one shard share a request.
   *
   * @example
   * ```ts
   * const [ann, bob] = await Promise.all([tx.get('ann'), tx.get('bob')])
   * ```
   *
   * @returns The value, or `undefined` if the key does not exist.
   */
  get(key: KvKey): Promise<Out | undefined>
  /** Reads the value of a key in a view; `undefined` if the key does not exist. */
  get<I, O>(view: TransactionView<I, O>, key: KvKey): Promise<O | undefined>
  /**
   * Reads the value and version of a key.
   *
   * An uncommitted write has version 0.
   *
   * @example
   * ```ts
   * const entry = await tx.getEntry('orders/17')
   * if (entry?.text() === 'paid') tx.put('orders/17', 'shipped')
   * ```
   *
   * @returns The entry, or `undefined` if the key does not exist.
   */
  getEntry(key: KvKey): Promise<KvEntry<Out> | undefined>
  /** Reads the entry of a key in a view; `undefined` if the key does not exist. */
  getEntry<I, O>(view: TransactionView<I, O>, key: KvKey): Promise<KvEntry<O> | undefined>
  /**
   * Iterates over a key range, including the writes that the transaction made before the iteration.
   *
   * A concurrent insert, update or delete in the iterated part is a conflict.
   *
   * @example
   * ```ts
   * for await (const { key } of tx.scan({ prefix: 'carts/ada/' })) {
   *   tx.delete(key)
   * }
   * ```
   */
  scan(options?: TransactionScanOptions): AsyncIterable<KvEntry<Out>>
  /** Iterates over a range of a view. */
  scan<I, O>(
    view: TransactionView<I, O>,
    options?: TransactionScanOptions,
  ): AsyncIterable<KvEntry<O>>
  /**
   * Sets the value of a key when the transaction commits.
   *
   * @example
   * ```ts
   * tx.put('sessions/17', 'guest', { ttlMs: 60_000 })
   * ```
   */
  put(key: KvKey, value: In, options?: TransactionPutOptions): void
  /** Sets the value of a key in a view when the transaction commits. */
  put<I, O>(
    view: TransactionView<I, O>,
    key: KvKey,
    value: NoInfer<I>,
    options?: TransactionPutOptions,
  ): void
  /**
   * Deletes a key when the transaction commits.
   *
   * @example
   * ```ts
   * tx.delete('carts/ada')
   * ```
   */
  delete(key: KvKey): void
  /** Deletes a key in a view when the transaction commits. */
  delete<I, O>(view: TransactionView<I, O>, key: KvKey): void
  /**
   * Adds to a counter when the transaction commits, without reading it.
   *
   * An absent key counts as 0, and an existing key keeps its TTL. The transaction fails with
   * `INVALID_ARGUMENT` if the value is not a decimal integer.
   *
   * Concurrent increments cause no read conflict. Transactions take turns only for counters outside
   * the shard of their first counter.
   *
   * @example
   * ```ts
   * tx.increment('sold/tea', 2)
   * ```
   *
   * @param by The amount to add: a safe integer, which may be negative. Defaults to 1.
   */
  increment(key: KvKey, by?: number): void
  /** Adds to a counter in a view when the transaction commits. */
  increment<I, O>(view: TransactionView<I, O>, key: KvKey, by?: number): void
  /**
   * Buffers any step, for a key that the transaction has not written and does not use again.
   *
   * @internal
   */
  finishKey(step: WriteStep<In>): void
}

/**
 * A condition on a decimal integer, as `increment` and `jsonCodec` store it.
 *
 * An absent key counts as 0; another value fails.
 */
export interface IntegerCondition<K = Key> {
  /** The key whose value is the left operand. */
  readonly key: K
  /** The right operand, a safe integer. */
  readonly integer: number
  /**
   * Comparison operator.
   *
   * @defaultValue `'='`
   */
  readonly relation?: '=' | '!=' | '<' | '<=' | '>' | '>=' | undefined
}

/** The condition that a key does not exist. */
export interface AbsentCondition<K = Key> {
  /** The key to check. */
  readonly key: K
  /** `true` if the key must be absent, and `false` if it must exist. */
  readonly absent: boolean
}

/** Any condition of `transact`. */
export type KvCondition<V = KvValue, K = Key> =
  | Condition<V, K>
  | IntegerCondition<K>
  | AbsentCondition<K>
