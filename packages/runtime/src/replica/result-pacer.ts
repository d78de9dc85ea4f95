// Spreads large query results over turns. Queries that share a read barrier would otherwise all hold their results
// at once, before any caller could send, count or discard one.
import type { Clock } from '@quorate/core'

const TURN_BYTES = 524_288

/** Paces the queries of one replica. */
export class ResultPacer {
  readonly #clock: Clock
  readonly #waiting: (() => void)[] = []
  #bytes = 0
  /** Whether a query must wait for its {@link turn}. */
  isPaused = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves in the order of calls. */
  turn(): Promise<void> {
    return new Promise((resolve) => void this.#waiting.push(resolve))
  }

  /** Counts a result, and returns it. */
  count(result: Uint8Array): Uint8Array {
    this.#bytes += result?.length ?? 0
    if (this.#bytes >= TURN_BYTES && !this.isPaused) this.#pause()
    return result
  }

  #pause(): void {
    this.isPaused = true
    this.#clock.defer(() => {
      this.#bytes = 0
      this.#next()
    })
  }

  readonly #next = (): void => {
    this.isPaused = this.#waiting.length > 0
    if (!this.isPaused) return
    if (this.#bytes >= TURN_BYTES) return this.#pause()
    this.#waiting.shift()?.()
    // That query runs first.
    queueMicrotask(this.#next)
  }
}
