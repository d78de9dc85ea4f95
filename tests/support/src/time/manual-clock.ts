// The clock of tests that must not wait for real time. It moves only when the test advances it.
import type { Clock, Timer } from '../../../../packages/core/src/index.ts'

interface PendingTimer {
  readonly atMs: number
  readonly callback: () => void
}

/** Enough for a chain of operations on a simulated file system to finish. */
const MICROTASK_TURNS = 300

/** Timers fire in the order of their deadlines, and then in the order in which they were set. */
export class ManualClock implements Clock {
  time = 0
  /** Time spent suspended, which only the wall clock counts. */
  suspendedMs = 0
  readonly #timers = new Set<PendingTimer>()
  readonly #waiters: (() => void)[] = []
  readonly #defer: (callback: () => void) => unknown

  /** @param defer - schedules deferred callbacks, as `setImmediate` does; by default, they are timers without a delay */
  constructor(defer?: (callback: () => void) => unknown) {
    this.#defer = (callback) => (defer ? defer(callback) : this.setTimer(0, callback))
  }

  // These are properties, so that a test can spread the clock and replace one of them.
  now = (): number => this.time
  wallNow = (): number => this.time + this.suspendedMs
  defer = (callback: () => void): void => void this.#defer(callback)
  setTimer = (delayMs: number, callback: () => void): Timer => {
    const timer = { atMs: this.time + Math.max(0, delayMs), callback }
    this.#timers.add(timer)
    for (const wake of this.#waiters.splice(0)) wake()
    return { cancel: () => void this.#timers.delete(timer) }
  }

  /** The number of pending timers. */
  get pending(): number {
    return this.#timers.size
  }

  /** Waits until at least `count` timers are pending. */
  async until(count: number): Promise<void> {
    while (this.pending < count) await new Promise<void>((resolve) => this.#waiters.push(resolve))
  }

  /** Advances the time and fires timers synchronously. */
  advance(ms: number): void {
    for (const callback of this.expiring(ms)) callback()
  }

  /** Advances the time, and runs microtasks after each timer. */
  async pass(ms: number): Promise<void> {
    for (const callback of this.expiring(ms)) {
      callback()
      for (let turn = 0; turn < MICROTASK_TURNS; turn++) await Promise.resolve()
    }
  }

  /** Fires all pending timers in the order in which they were set, without advancing the time. Returns their remaining delays. */
  fire(): number[] {
    const timers = [...this.#timers]
    this.#timers.clear()
    for (const { callback } of timers) callback()
    return timers.map(({ atMs }) => atMs - this.time)
  }

  /** Advances the time from deadline to deadline, and yields each timer's callback for the caller to run. */
  *expiring(ms: number): Generator<() => void> {
    const endMs = this.time + ms
    for (;;) {
      let next: PendingTimer | undefined
      for (const timer of this.#timers)
        if (timer.atMs <= endMs && (next === undefined || timer.atMs < next.atMs)) next = timer
      if (next === undefined) break
      this.#timers.delete(next)
      this.time = Math.max(this.time, next.atMs)
      yield next.callback
    }
    this.time = endMs
  }
}
