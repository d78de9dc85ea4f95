// Warns when limiters with the default prefix share their counters by accident. Limiters find each other through two
// marker keys, because clients, views and wrappers do not reveal which store they reach.
import { randomUUID } from 'node:crypto'
import { sharedState } from '@quorate/core/internal'
import type { AdapterKv } from '@quorate/kv'

/** The shortest time between two checks of a limiter. */
const CHECK_MS = 60_000

/** The first limiter of each `kv` object that has no explicit prefix. */
const unprefixed = sharedState('rate-limit/unprefixed', () => new WeakMap<AdapterKv, object>())
/** Identifies this process, and counts its limiters. Containers can have equal process ids. */
const thisProcess = sharedState('rate-limit/process', () => ({ id: randomUUID(), limiters: 0 }))

/** Looks for other limiters that use the counters of one limiter, and warns at most once. */
export class SharingCheck {
  readonly #kv: AdapterKv
  readonly #prefix: string
  readonly #number = ++thisProcess.limiters
  #nextMs = 0
  #hasWarned = false

  constructor(kv: AdapterKv, prefix: string) {
    this.#kv = kv
    this.#prefix = prefix
  }

  /** Finds a limiter on the same `kv` object, before any request. */
  atStart(): void {
    if (!unprefixed.has(this.#kv)) unprefixed.set(this.#kv, this)
    if (unprefixed.get(this.#kv) !== this) this.#warn('two rate limiters')
  }

  /** Finds the other limiters in the background, so that no request waits or fails because of the check. */
  afterHit(windowMs: number): void {
    const nowMs = Date.now()
    if (this.#hasWarned || nowMs < this.#nextMs) return
    this.#nextMs = nowMs + CHECK_MS
    this.#compare(windowMs).catch(() => {})
  }

  async #compare(windowMs: number): Promise<void> {
    // The markers outlast every counter that this limiter starts before its next check.
    const options = { ttlMs: windowMs + CHECK_MS, previous: true }
    const swap = async (name: string, own: number): Promise<number> => {
      const { previous } = await this.#kv.put(`${this.#prefix}\0${name}`, String(own), options)
      return previous === undefined ? own : Number(previous.text())
    }
    const [otherMs, otherNumber] = await Promise.all([
      swap('window', windowMs),
      swap(thisProcess.id, this.#number),
    ])
    if (otherMs !== windowMs) this.#warn(`rate limiters with windowMs ${otherMs} and ${windowMs}`)
    else if (otherNumber !== this.#number) this.#warn('two rate limiters')
  }

  #warn(who: string): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    process.emitWarning(
      `${who} use the default prefix "${this.#prefix}" and share their counters; give each rateLimitStore its own prefix, or pass the same prefix to share them`,
      { code: 'QUORATE_RATE_LIMIT_SHARED' },
    )
  }
}
