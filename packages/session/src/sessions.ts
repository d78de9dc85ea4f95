// What the stores for Express and for Fastify have in common: sessions as JSON, each under a key of its own that
// lives as long as its cookie.
import { QuorateError, rejectUnknownOptions, requirePart } from '@quorate/core'
import type { KvEntry, KvStore } from '@quorate/kv'

/** Options of a store for sessions. */
export interface SessionStoreOptions {
  /** What the keys of all sessions begin with, at least a character. Default `'session/'`. */
  readonly prefix?: string | undefined
  /** How long a session without `maxAge` and `expires` is kept after its last request. Default: a day. */
  readonly ttlMs?: number | undefined
}

/** What sessions of both libraries have. */
export interface AnySession {
  /** The properties of its cookie, among them until when it lives. */
  readonly cookie: { expires?: Date | string | null | undefined }
}

const OPTIONS: readonly (keyof SessionStoreOptions)[] = ['prefix', 'ttlMs']
const DAY_MS = 86_400_000
/**
 * How long a destroyed session is remembered by an empty value. Requests that have begun before write theirs
 * when they end, and must not bring it back.
 */
const DESTROYED = { value: '', ttlMs: 3_600_000 }

/** Sessions of one store, by their IDs. */
export class Sessions {
  readonly #kv: KvStore
  readonly #prefix: string
  readonly #ttlMs: number

  constructor(kv: KvStore, options: SessionStoreOptions) {
    requirePart('the store of SessionStore', kv, ['transact', 'scan'], 'store.kv of openStore')
    rejectUnknownOptions(options, OPTIONS, 'SessionStore')
    const { prefix = 'session/', ttlMs = DAY_MS } = options
    const problem =
      ((typeof prefix !== 'string' || prefix === '') &&
        'the prefix must be a non-empty string: clear removes all below it') ||
      (!(Number.isSafeInteger(ttlMs) && ttlMs > 0) &&
        `ttlMs is a whole number of milliseconds from 1, not ${String(ttlMs)}`)
    if (problem !== false) throw new QuorateError('INVALID_OPTIONS', `SessionStore: ${problem}`)
    this.#kv = kv
    this.#prefix = prefix
    this.#ttlMs = ttlMs
  }

  async get<S extends AnySession>(id: string): Promise<S | null> {
    const entry = await this.#kv.get(this.#prefix + id, { lifetimes: true })
    return entry === undefined ? null : read<S>(entry)
  }

  async set(id: string, session: AnySession): Promise<void> {
    const ttlMs = this.#lifetime(session)
    if (ttlMs <= 0) return this.destroy(id)
    const key = this.#prefix + id
    const isDestroyed = { key, value: DESTROYED.value }
    const value = JSON.stringify(session)
    await this.#kv.transact({ if: [isDestroyed], else: [{ type: 'put', key, value, ttlMs }] })
  }

  /**
   * Writes what is there again, unless it has changed by then: that has renewed the session, or ended it. The
   * `touch` of the store would first have to hear from every host, so a lost one could hold up requests.
   */
  async touch(id: string, session: AnySession): Promise<void> {
    const ttlMs = this.#lifetime(session)
    if (ttlMs <= 0) return this.destroy(id)
    const key = this.#prefix + id
    const entry = await this.#kv.get(key)
    if (entry === undefined || entry.value.length === 0) return
    const { value, version } = entry
    await this.#kv.compareAndSet(key, { version }, value, { ttlMs })
  }

  async destroy(id: string): Promise<void> {
    const key = this.#prefix + id
    const isUnknown = { key, version: 0 }
    await this.#kv.transact({ if: [isUnknown], else: [{ type: 'put', key, ...DESTROYED }] })
  }

  async all<S extends AnySession>(): Promise<Record<string, S>> {
    const found: [string, S][] = []
    for await (const entry of this.#kv.scan({ prefix: this.#prefix, lifetimes: true })) {
      const session = read<S>(entry)
      if (session !== null) found.push([entry.keyText().slice(this.#prefix.length), session])
    }
    return Object.fromEntries(found)
  }

  async length(): Promise<number> {
    let sessions = 0
    for await (const { value } of this.#kv.scan({ prefix: this.#prefix }))
      if (value.length > 0) sessions++
    return sessions
  }

  async clear(): Promise<void> {
    await this.#kv.deleteRange({ prefix: this.#prefix })
  }

  #lifetime({ cookie }: AnySession): number {
    if (!cookie?.expires) return this.#ttlMs
    return Math.ceil(new Date(cookie.expires).getTime() - Date.now())
  }
}

/** A session as it is now: a touch has changed the lifetime of its key, and not its text. */
function read<S extends AnySession>(entry: KvEntry): S | null {
  if (entry.value.length === 0) return null
  const session = JSON.parse(entry.text()) as S
  const { ttlMs } = entry
  if (session.cookie.expires && ttlMs !== undefined)
    session.cookie.expires = new Date(Date.now() + ttlMs)
  return session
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
