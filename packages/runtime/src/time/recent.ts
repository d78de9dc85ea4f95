// A small map whose entries expire. It needs no timer.
import type { Clock } from '@quorate/core'

const ENTRIES_MAX = 1_024

export class Recent<Value> {
  readonly #clock: Clock
  readonly #ttlMs: number
  /** Oldest first. */
  readonly #entries = new Map<string, { readonly value: Value; readonly untilMs: number }>()

  constructor(clock: Clock, ttlMs: number) {
    this.#clock = clock
    this.#ttlMs = ttlMs
  }

  /** Lets callers skip the computation of a key. */
  get isEmpty(): boolean {
    if (this.#entries.size === 0) return true
    for (const [key, { untilMs }] of this.#entries) {
      if (this.#clock.now() < untilMs) return false
      this.#entries.delete(key)
    }
    return true
  }

  get(key: string): Value | undefined {
    return this.isEmpty ? undefined : this.#entries.get(key)?.value
  }

  set(key: string, value: Value): void {
    this.delete(key)
    this.#entries.set(key, { value, untilMs: this.#clock.now() + this.#ttlMs })
    if (this.#entries.size > ENTRIES_MAX) this.delete(this.#entries.keys().next().value as string)
  }

  delete(key: string): void {
    this.#entries.delete(key)
  }
}
