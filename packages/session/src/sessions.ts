// What the stores for Express and for Fastify have in common: sessions as JSON, each under a key of its own that
// lives as long as its cookie.
import { QuorateError, flatPrefix } from '@quorate/core'
import { rejectUnknownOptions, requirePart } from '@quorate/core/internal'
import type { AdapterKv, KeyPart } from '@quorate/kv'
import { contentOf, decodeSession, encodeSession } from './record.ts'
import type { AnySession } from './record.ts'

/** Options of `SessionStore`. */
export interface SessionStoreOptions<Prefix = string> {
  /**
   * Non-empty prefix of session keys: a string or a tuple.
   *
   * @defaultValue `'session/'`
   */
  readonly prefix?: Prefix | undefined
  /**
   * TTL in milliseconds, from the last request, of a session without `maxAge` or `expires`.
   *
   * @defaultValue 86,400,000 (1 day)
   */
  readonly ttlMs?: number | undefined
}

const OPTIONS: readonly (keyof SessionStoreOptions)[] = ['prefix', 'ttlMs']
const DAY_MS = 86_400_000
/**
 * How long a destroyed session is remembered by an empty value. Requests that have begun before write theirs
 * when they end, and must not bring it back.
 */
const DESTROYED = { value: '', ttlMs: 3_600_000 }

/** A renewal that would add less than this share of the TTL, and less than `msMax`, is not worth a write. */
const RENEWAL_SLACK = { share: 0.01, msMax: 60_000 }

/** Sessions of one store, by their IDs. */
export class Sessions {
  readonly #kv: AdapterKv
  readonly #prefix: string
  readonly #ttlMs: number

  constructor(kv: AdapterKv, options: SessionStoreOptions<string | readonly KeyPart[]>) {
    requirePart('the store of SessionStore', kv, ['transact', 'scan'], 'store.kv of openStore')
    rejectUnknownOptions(options, OPTIONS, 'SessionStore')
    const { prefix: given = 'session/', ttlMs = DAY_MS } = options
    const prefix = flatPrefix(given)
    const problem =
      ((typeof prefix !== 'string' || prefix === '') &&
        'the prefix must be a non-empty string: clear removes all below it') ||
      (!(Number.isSafeInteger(ttlMs) && ttlMs > 0) &&
        `ttlMs must be a positive integer, got ${String(ttlMs)}`)
    if (problem !== false) throw new QuorateError('INVALID_OPTIONS', `SessionStore: ${problem}`)
    this.#kv = kv
    this.#prefix = prefix
    this.#ttlMs = ttlMs
  }

  async get<S extends AnySession>(id: string): Promise<S | null> {
    const entry = await this.#kv.get(this.#prefix + id, { lifetimes: true })
    return decodeSession<S>(entry)?.session ?? null
  }

  async set(id: string, session: AnySession): Promise<void> {
    const expiresAt = this.#expiryOf(session)
    const ttlMs = expiresAt - Date.now()
    if (ttlMs <= 0) return this.destroy(id)
    const key = this.#prefix + id
    const isDestroyed = { key, value: DESTROYED.value }
    const value = encodeSession(session, expiresAt)
    await this.#kv.transact({ if: [isDestroyed], else: [{ type: 'put', key, value, ttlMs }] })
  }

  /** Renews a session and keeps its stored content. */
  async touch(id: string, session: AnySession): Promise<void> {
    // No retry: a concurrent save has renewed the session, perhaps with a longer `maxAge`.
    let attempts = 0
    await this.update(id, session, (stored) => (attempts++ === 0 ? stored : undefined))
  }

  /**
   * Atomically replaces a live session with the result of `change`, to expire with the cookie of `session`.
   * Resolves with `false` if there is no such session or `change` returns `undefined`.
   */
  async update(
    id: string,
    session: AnySession,
    change: (stored: AnySession) => AnySession | undefined,
  ): Promise<boolean> {
    const key = this.#prefix + id
    for (;;) {
      const stored = decodeSession(await this.#kv.get(key, { lifetimes: true }))
      const next = stored && change(stored.session)
      if (stored === undefined || next === undefined) return false
      const expiresAt = this.#expiryOf(session)
      const wantedMs = expiresAt - Date.now()
      if (
        isNegligible(expiresAt - stored.expiresAt, wantedMs) &&
        contentOf(next) === contentOf(stored.session)
      )
        return true
      const { value, ttlMs } =
        wantedMs <= 0 ? DESTROYED : { value: encodeSession(next, expiresAt), ttlMs: wantedMs }
      const { version } = stored
      const { swapped } = await this.#kv.compareAndSet(key, { version }, value, { ttlMs })
      if (swapped) return true
    }
  }

  async destroy(id: string): Promise<void> {
    const key = this.#prefix + id
    const isUnknown = { key, version: 0 }
    await this.#kv.transact({ if: [isUnknown], else: [{ type: 'put', key, ...DESTROYED }] })
  }

  async all<S extends AnySession>(): Promise<Record<string, S>> {
    const found: [string, S][] = []
    for await (const entry of this.#kv.scan({ prefix: this.#prefix, lifetimes: true })) {
      const session = decodeSession<S>(entry)?.session
      if (session !== undefined) found.push([entry.keyText().slice(this.#prefix.length), session])
    }
    return Object.fromEntries(found)
  }

  async length(): Promise<number> {
    let sessions = 0
    for await (const entry of this.#kv.scan({ prefix: this.#prefix }))
      if (decodeSession(entry) !== undefined) sessions++
    return sessions
  }

  async clear(): Promise<void> {
    await this.#kv.deleteRange({ prefix: this.#prefix })
  }

  #expiryOf({ cookie }: AnySession): number {
    return cookie?.expires ? new Date(cookie.expires).getTime() : Date.now() + this.#ttlMs
  }
}

/** Whether a renewal adds too little to be written. An earlier expiry is always written. */
function isNegligible(gainMs: number, ttlMs: number): boolean {
  return gainMs >= 0 && gainMs < Math.min(ttlMs * RENEWAL_SLACK.share, RENEWAL_SLACK.msMax)
}

/** Gives a result to a callback, outside of any promise: what the callback throws is no rejection. */
export function answer<T>(
  result: Promise<T>,
  callback: (error?: unknown, value?: T) => void = () => {},
): void {
  result.then(
    (value) => process.nextTick(callback, null, value),
    (error: unknown) => process.nextTick(callback, error),
  )
}
