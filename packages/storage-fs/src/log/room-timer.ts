// Waits for space on a full disk. There is no event for it, so the write is retried periodically
// until the storage is closed.
import type { Clock, Timer } from '@quorate/core'
import { noRoom } from '../allocation/journal-errors.ts'

const RETRY_MS = 1000

/** Delays writes after a full disk. */
export class RoomTimer {
  readonly #clock: Clock
  readonly #waiting = new Map<Timer, (error: Error) => void>()
  readonly #watching = new Set<() => void>()
  #waitedAtMs = -Infinity
  #closed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Whether a wait has begun lately. It also covers the attempt between two waits. */
  get isRetrying(): boolean {
    return this.#clock.now() - this.#waitedAtMs < 2 * RETRY_MS
  }

  /** Resolves after the retry interval; rejects with `NO_SPACE` after `close`. */
  wait(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#closed) return reject(noRoom())
      this.#waitedAtMs = this.#clock.now()
      const timer = this.#clock.setTimer(RETRY_MS, () => {
        this.#waiting.delete(timer)
        resolve()
      })
      this.#waiting.set(timer, reject)
      for (const tell of this.#watching) tell()
    })
  }

  /**
   * Calls back as soon as a write waits, at once if one does; returns a function that ends this.
   */
  watch(tell: () => void): () => void {
    this.#watching.add(tell)
    if (this.#waiting.size > 0) tell()
    return () => void this.#watching.delete(tell)
  }

  /** Ends all waits without a retry. */
  close(): void {
    this.#closed = true
    for (const [timer, reject] of this.#waiting) {
      timer.cancel()
      reject(noRoom())
    }
    this.#waiting.clear()
  }
}
