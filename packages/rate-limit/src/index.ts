// Counts the requests of clients for all processes of a service together: a store for express-rate-limit,
// whose own counts each process alone.
/**
 * A store for `express-rate-limit` that all processes of a service share.
 *
 * @packageDocumentation
 */
import { QuorateError, rejectUnknownOptions, requirePart } from '@quorate/core'
import type { KvEntry, KvStore } from '@quorate/kv'
import { SharingCheck } from './sharing.ts'

/** Options of {@link rateLimitStore}. */
export interface RateLimitOptions {
  /** What the keys of its counters begin with; another one for each limiter. Default `rate-limit/`. */
  readonly prefix?: string | undefined
}

/** The requests of a client in its current window. */
export interface Hits {
  /** Their number, including refused ones. */
  readonly totalHits: number
  /** When the window ends. */
  readonly resetTime: Date | undefined
}

/** What `express-rate-limit` calls; its type `Store` describes the same. */
export interface RateLimitStore {
  /** Processes share the counters. */
  readonly localKeys: false
  /** What the keys of the counters begin with. */
  readonly prefix: string
  /** Takes the length of a window from the options of the limiter. */
  init(options: { readonly windowMs: number }): void
  /** What was counted for a client, or `undefined`. */
  get(key: string): Promise<Hits | undefined>
  /** Counts a request; the first one begins a window, which later ones do not prolong. */
  increment(key: string): Promise<Hits>
  /** Takes a request back, if its window has not ended. */
  decrement(key: string): Promise<void>
  /** Forgets a client. */
  resetKey(key: string): Promise<void>
  /** Forgets all clients. */
  resetAll(): Promise<void>
}

/**
 * Makes a store for one limiter.
 *
 * @param kv - a store of `openStore` or `createKv`, or a client of `connect`
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function rateLimitStore(kv: KvStore, options: RateLimitOptions = {}): RateLimitStore {
  requirePart(
    'the store of rateLimitStore',
    kv,
    ['increment', 'transact'],
    '(await openStore()).kv',
  )
  rejectUnknownOptions(options, ['prefix'], 'rateLimitStore')
  const { prefix = 'rate-limit/' } = options
  if (typeof prefix !== 'string' || prefix === '') {
    const message = `rateLimitStore: prefix must be a non-empty string, got ${JSON.stringify(prefix)}`
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  return new Counters(kv, prefix, options.prefix === undefined)
}

class Counters implements RateLimitStore {
  readonly localKeys = false
  readonly prefix: string
  readonly #kv: KvStore
  /** Absent with an explicit prefix, which limiters may share on purpose. */
  readonly #sharing: SharingCheck | undefined
  #windowMs = 60_000

  constructor(kv: KvStore, prefix: string, hasDefaultPrefix: boolean) {
    this.#sharing = hasDefaultPrefix ? new SharingCheck(kv, prefix) : undefined
    this.#kv = kv
    this.prefix = prefix
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs
    this.#sharing?.atStart()
  }

  async get(key: string): Promise<Hits | undefined> {
    const entry = await this.#kv.get(this.prefix + key, { lifetimes: true })
    return entry && { totalHits: Number(entry.text()), resetTime: endOf(entry) }
  }

  async increment(key: string): Promise<Hits> {
    const counter = this.prefix + key
    const totalHits = await this.#kv.increment(counter, 1, { ttlMs: this.#windowMs })
    this.#sharing?.afterHit(this.#windowMs)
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
