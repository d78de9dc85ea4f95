// A clock that moves only when a test sets it. It uses no platform timer, so a test framework's
// fake timers do not affect it.
import type { Clock, Timer } from '@quorate/core'

export class ManualClock implements Clock {
  readonly #timers = new Set<{ readonly atMs: number; readonly callback: () => void }>()
  #nowMs: number

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  /** The time at which the earliest timer is due, or `Infinity` if no timer is set. */
  get nextAt(): number {
    return [...this.#timers].reduce((first, { atMs }) => Math.min(first, atMs), Infinity)
  }

  now(): number {
    return this.#nowMs
  }

  wallNow(): number {
    return this.#nowMs
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const timer = { atMs: this.#nowMs + delayMs, callback }
    this.#timers.add(timer)
    return { cancel: () => void this.#timers.delete(timer) }
  }

  defer(callback: () => void): void {
    queueMicrotask(callback)
  }

  /**
   * Moves the clock forward to `atMs`, and runs the timers that are due. If `atMs` is in the past,
   * the time does not change.
   */
  moveTo(atMs: number): void {
    this.#nowMs = Math.max(this.#nowMs, atMs)
    for (const timer of this.#timers) {
      if (timer.atMs > this.#nowMs) continue
      this.#timers.delete(timer)
      timer.callback()
    }
  }
}
