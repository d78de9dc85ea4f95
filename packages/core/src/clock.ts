// Time as a capability: code that needs it receives a clock, so that a simulator can control it.
// This file is the only one of the pure packages that touches the platform's timers.
import { runWithin } from './run-within.ts'
import { watch } from './watchdog.ts'
import type { WatchedWork } from './watched-work.ts'

/** Handle of a scheduled callback. */
export interface Timer {
  /** Cancels the callback if it has not run yet. */
  cancel(): void
}

/** Source of time and timers. */
export interface Clock {
  /**
   * Returns monotonic time in fractional milliseconds, from an arbitrary origin.
   *
   * The time must never decrease or follow adjustments of the wall clock.
   */
  now(): number
  /**
   * Returns wall-clock time in milliseconds since 1970-01-01 UTC.
   *
   * The time may jump in either direction. Pass it to a state machine only inside a command.
   */
  wallNow(): number
  /**
   * Runs `callback` once, after at least `delayMs` and never synchronously.
   *
   * A negative delay counts as 0.
   */
  setTimer(delayMs: number, callback: () => void): Timer
  /**
   * Runs `callback` once, without a timer delay but never synchronously.
   *
   * Input that has already arrived is delivered first, so that its effects can be written in one
   * batch.
   */
  defer(callback: () => void): void
  /**
   * Runs `work` synchronously, stops it after `limitMs`, and returns whether it has finished.
   *
   * Stopped code must not be able to catch the stop. Errors of `work` pass through. Without this
   * method or `watch`, a host cannot stop an endless command. The system clock stops code only in Node.
   */
  runWithin?(limitMs: number, work: () => void): boolean
  /**
   * Runs `work` now or in a task of its own, announces its slow functions, and stops a function at
   * its limit.
   *
   * Hosts prefer this method to `runWithin`. On Node's main thread, the system clock does not count
   * the time in which the process is paused or stands at a breakpoint.
   */
  watch?(work: WatchedWork): void
}

/** Formats a result of `wallNow` in ISO 8601. */
export function isoTime(wallMs: number): string {
  return new Date(wallMs).toISOString()
}

// The platform treats a longer delay as 0.
const DELAY_MS_MAX = 2 ** 31 - 1

/**
 * Returns the system clock.
 *
 * The clock captures the platform's functions when it is created, so fake timers installed later do
 * not affect it.
 *
 * @example
 * ```ts
 * import { systemClock } from '@quorate/core'
 *
 * const timer = systemClock().setTimer(1_000, () => console.log('timeout'))
 * timer.cancel()
 * ```
 */
export function systemClock(): Clock {
  const { setTimeout, clearTimeout, setImmediate, queueMicrotask } = globalThis
  const now = performance.now.bind(performance)
  const wallNow = Date.now.bind(Date)
  return {
    now,
    wallNow,
    runWithin,
    watch,
    setTimer(delayMs, callback) {
      let handle: ReturnType<typeof setTimeout>
      const arm = (leftMs: number): void => {
        const rest = leftMs - DELAY_MS_MAX
        handle =
          rest > 0
            ? setTimeout(() => arm(rest), DELAY_MS_MAX)
            : setTimeout(callback, Math.max(0, leftMs))
      }
      arm(delayMs)
      return { cancel: () => clearTimeout(handle) }
    },
    // Node runs immediates right after the sockets that were ready; elsewhere a task boundary comes
    // only with a timer's delay, so the end of the current job has to do.
    defer: (callback) =>
      typeof setImmediate === 'function' ? void setImmediate(callback) : queueMicrotask(callback),
  }
}
