// Counts the requests of clients for all processes of a service together: a store for express-rate-limit,
// whose own counts each process alone.
/**
 * A store for `express-rate-limit` that all processes of a service share.
 *
 * @packageDocumentation
 */
import { QuorateError, flatPrefix } from '@quorate/core'
import { rejectUnknownOptions, requirePart } from '@quorate/core/internal'
import type { AdapterKv, KeyPart, KvEntry } from '@quorate/kv'

/** Options of {@link rateLimitStore}. */
export interface RateLimitOptions<Prefix = string> {
  /**
   * Non-empty prefix of counter keys: a string or a tuple.
   *
   * Limiters with the same prefix share their counters, so give each limiter its own.
   */
  readonly prefix: Prefix
}

/** A client's request count in the current window. */
export interface Hits {
  /** Number of requests, including rejected requests. */
  readonly totalHits: number
  /** When the window ends. */
  readonly resetTime: Date | undefined
}

/** A counter store that implements the `Store` interface of `express-rate-limit`. */
export interface RateLimitStore {
  /** Always `false`, because all processes share the counters. */
  readonly localKeys: false
  /** Prefix of counter keys. */
  readonly prefix: string
  /** Sets the window length from the limiter's options. */
  init(options: {
    /** Length of a window, in milliseconds. */
    readonly windowMs: number
  }): void
  /** Returns a client's request count, or `undefined` if it has no current window. */
  get(key: string): Promise<Hits | undefined>
  /**
   * Counts a request.
   *
   * The first request starts a window; later requests do not extend it.
   */
  increment(key: string): Promise<Hits>
  /** Subtracts one request, unless the window has expired. */
  decrement(key: string): Promise<void>
  /** Deletes a client's counter. */
  resetKey(key: string): Promise<void>
  /** Deletes all counters under the prefix. */
  resetAll(): Promise<void>
}

/**
 * Creates an `express-rate-limit` store whose counters all processes share.
 *
 * Create one store per limiter.
 *
 * @param kv A store from `openStore` or `createKv`, or a client from `connect`.
 * @throws `INVALID_OPTIONS` if an option is unknown or `prefix` is not a non-empty string.
 * @example
 * ```ts
 * import express from 'express'
 * import { rateLimit } from 'express-rate-limit'
 * import { rateLimitStore } from '@quorate/rate-limit'
 * import type { KvView } from '@quorate/kv'
 *
 * declare const kv: KvView
 * const store = rateLimitStore(kv, { prefix: 'login-limit/' })
 * const app = express()
 * app.use('/login', rateLimit({ windowMs: 60_000, limit: 5, store }))
 * ```
 */
export function rateLimitStore(
  kv: AdapterKv,
  options: RateLimitOptions<string | readonly KeyPart[]>,
): RateLimitStore {
  requirePart(
    'the store of rateLimitStore',
    kv,
    ['increment', 'transact'],
    '(await openStore()).kv',
  )
  rejectUnknownOptions(options ?? {}, ['prefix'], 'rateLimitStore')
  if (options?.prefix === undefined) {
    const message =
      "rateLimitStore: prefix is required; give each limiter its own, such as { prefix: 'login-limit/' }. The counters of a limiter that had no prefix are under 'rate-limit/'"
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  const prefix = flatPrefix(options.prefix)
  if (typeof prefix !== 'string' || prefix === '') {
    const message = `rateLimitStore: prefix must be a non-empty string, got ${JSON.stringify(prefix)}`
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  return new Counters(kv, prefix)
}

class Counters implements RateLimitStore {
  readonly localKeys = false
  readonly prefix: string
  readonly #kv: AdapterKv
  #windowMs = 60_000

  constructor(kv: AdapterKv, prefix: string) {
    this.#kv = kv
    this.prefix = prefix
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs
  }

  async get(key: string): Promise<Hits | undefined> {
    const entry = await this.#kv.get(this.prefix + key, { lifetimes: true })
    return entry && { totalHits: Number(entry.text()), resetTime: endOf(entry) }
  }

  async increment(key: string): Promise<Hits> {
    const counter = this.prefix + key
    const totalHits = await this.#kv.increment(counter, 1, { ttlMs: this.#windowMs })
    // It need not be newer than the hit: any replica that has it can say when the window ends.
    const entry = await this.#kv.get(counter, { lifetimes: true, consistency: 'session' })
    return { totalHits, resetTime: entry === undefined ? new Date() : endOf(entry) }
  }

  async decrement(key: string): Promise<void> {
    const counter = this.prefix + key
    // A window that has ended must not leave a counter behind, which would have no end.
    const isCounted = { key: counter, value: '0', relation: '>' } as const
    await this.#kv.transact({
      if: [isCounted],
      do: [{ type: 'increment', key: counter, by: -1 }],
    })
  }

  async resetKey(key: string): Promise<void> {
    await this.#kv.delete(this.prefix + key)
  }

  async resetAll(): Promise<void> {
    await this.#kv.deleteRange({ prefix: this.prefix })
  }
}

function endOf({ ttlMs }: KvEntry): Date | undefined {
  return ttlMs === undefined ? undefined : new Date(Date.now() + ttlMs)
}
