// A cache that users share. When it is full, the user who holds the most loses an entry that was long unused.
import { fairPool } from '@quorate/core/internal'
import type { FairPool, PoolShare } from '@quorate/core'

/** Values by name, within a total cost. */
export class FairCache<T> {
  readonly #entries = new Map<string, { readonly value: T; readonly share: PoolShare }>()
  readonly #pool: FairPool

  constructor(capacity: number) {
    // Age is measured in uses of the cache.
    let uses = 0
    this.#pool = fairPool(capacity, { now: () => uses++ }, { stalledAfterMs: 0 })
  }

  /** Adds an entry unless the name has one. */
  add(user: string | undefined, name: string, value: T, cost: number): void {
    if (this.get(name) !== undefined) return
    const share = this.#pool.open(user, () => void this.#entries.delete(name))
    if (share.request(cost)) this.#entries.set(name, { value, share })
  }

  get(name: string): T | undefined {
    const entry = this.#entries.get(name)
    entry?.share.touch()
    return entry?.value
  }

  clear(): void {
    for (const { share } of this.#entries.values()) share.close()
    this.#entries.clear()
  }
}
