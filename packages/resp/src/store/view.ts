// What commands see and change: a few keys as they were read, with the changes of earlier commands on
// top. The changes become one transaction, which holds only while what was seen is still true.
import type { Condition, KvEntry, TransactionStep } from '@quorate/kv'

/** A value and when it expires. */
export interface Held {
  readonly value: Uint8Array
  /** When it expires, in milliseconds since 1970 by the clock of this host; `undefined`: never. */
  readonly expiresAtMs: number | undefined
}

/** When a written key expires: at a time, never, or when it would have expired before. */
export type Expiry = number | undefined | 'keep'

/** What the store holds for a key. */
export interface Loaded extends Held {
  readonly version: number
}

interface Change {
  readonly key: Buffer
  /** What the key holds afterwards. */
  readonly held: Held | undefined
  /** Whether the time at which it expires stays as the store has it. */
  readonly keeps: boolean
  /** Whether only that time changes. */
  readonly touches: boolean
}

/** Names a key in a map. */
export function keyName(key: Buffer): string {
  return key.toString('latin1')
}

/** The longest lifetime that a store takes, less what log time may be ahead. */
const LIFETIME_MAX_MS = 2 ** 52

/** Keys as a few commands see them, one after the other. */
export class View {
  /** The time of all these commands. */
  readonly nowMs: number
  readonly #loaded: ReadonlyMap<string, Loaded | undefined>
  readonly #seen = new Map<string, Condition>()
  readonly #changes = new Map<string, Change>()

  constructor(nowMs: number, loaded: ReadonlyMap<string, Loaded | undefined>) {
    this.nowMs = nowMs
    this.#loaded = loaded
  }

  /** What a key holds. */
  get(key: Buffer): Held | undefined {
    const name = keyName(key)
    const change = this.#changes.get(name)
    if (change !== undefined && !change.keeps && !change.touches) return change.held
    if (!this.#loaded.has(name)) throw new Error('a command reads a key that it has not named')
    const loaded = this.#loaded.get(name)
    this.#seen.set(name, { key, version: loaded?.version ?? 0 })
    return change === undefined ? loaded : change.held
  }

  /** The version of a key, 0 where it is absent; what is done holds only while it stays. */
  versionOf(key: Buffer): number {
    const name = keyName(key)
    const version = this.#loaded.get(name)?.version ?? 0
    this.#seen.set(name, { key, version })
    return version
  }

  /** Sets a value; one that has expired already is removed. */
  put(key: Buffer, value: Uint8Array, expiry: Expiry): void {
    const name = keyName(key)
    const before = this.#changes.get(name)
    const keeps = expiry === 'keep' && (before === undefined || before.keeps)
    const held = before === undefined ? this.#loaded.get(name) : before.held
    const expiresAtMs = expiry === 'keep' ? held?.expiresAtMs : expiry
    this.#change({ key, held: { value, expiresAtMs }, keeps, touches: false })
  }

  /** Changes when a key expires that holds something. */
  expire(key: Buffer, held: Held, expiresAtMs: number | undefined): void {
    const before = this.#changes.get(keyName(key))
    const touches = before === undefined || before.touches
    this.#change({ key, held: { value: held.value, expiresAtMs }, keeps: false, touches })
  }

  /** Removes a key. */
  delete(key: Buffer): void {
    this.#change({ key, held: undefined, keeps: false, touches: false })
  }

  /** What has to hold for the changes to be right. */
  get conditions(): Condition[] {
    return [...this.#seen.values()]
  }

  get steps(): TransactionStep[] {
    return [...this.#changes.values()].map(({ key, held, keeps, touches }) => {
      if (held === undefined) return { type: 'delete', key }
      const { value, expiresAtMs } = held
      const ttlMs = expiresAtMs && Math.min(expiresAtMs - this.nowMs, LIFETIME_MAX_MS)
      if (touches) return { type: 'touch', key, ttlMs: ttlMs ?? Number.POSITIVE_INFINITY }
      return { type: 'put', key, value, ttlMs: keeps ? 'keep' : ttlMs }
    })
  }

  #change(change: Change): void {
    const { expiresAtMs } = change.held ?? {}
    const isOver = !change.keeps && expiresAtMs !== undefined && expiresAtMs <= this.nowMs
    const held = isOver ? undefined : change.held
    const touches = change.touches && !isOver
    this.#changes.set(keyName(change.key), { ...change, held, touches })
  }
}

/** An entry of the store as a view has it. */
export function loadedEntry({ value, version, ttlMs }: KvEntry, nowMs: number): Loaded {
  return { value, version, expiresAtMs: ttlMs === undefined ? undefined : nowMs + ttlMs }
}
