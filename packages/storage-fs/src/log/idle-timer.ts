// A timer that every write postpones. Cancelling and setting a clock's timer each time would be slow.
import type { Clock, Timer } from '@quorate/core'

/** Calls back once `idleMs` have passed since the last restart. */
export class IdleTimer {
  readonly #clock: Clock
  readonly #idleMs: number
  readonly #onIdle: () => void
  #timer: Timer | undefined
  #dueMs = 0

  constructor(clock: Clock, idleMs: number, onIdle: () => void) {
    this.#clock = clock
    this.#idleMs = idleMs
    this.#onIdle = onIdle
  }

  restart(): void {
    this.#dueMs = this.#clock.now() + this.#idleMs
    if (this.#timer === undefined) this.#set(this.#idleMs)
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #set(delayMs: number): void {
    const dueMs = this.#dueMs
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timer = undefined
      if (this.#dueMs === dueMs) this.#onIdle()
      else this.#set(Math.max(0, this.#dueMs - this.#clock.now()))
    })
  }
}
