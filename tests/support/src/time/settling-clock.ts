// Drives the manual clock for tests of whole hosts, which must finish their asynchronous work after each timer.
import type { Clock } from '../../../../packages/core/src/index.ts'
import { ManualClock } from './manual-clock.ts'

/** A manual clock that lets promises settle whenever it advances. */
export interface SettlingClock extends Clock {
  /** Runs deferred callbacks and lets promises settle, without advancing the time. */
  settle(): Promise<void>
  /** Advances the time, and settles before and after each timer. */
  advance(ms: number): Promise<void>
  /** The number of pending timers. */
  readonly timers: number
}

export function settlingClock(startMs = 1_000): SettlingClock {
  const deferred: (() => void)[] = []
  const clock = new ManualClock((callback) => deferred.push(callback))
  clock.time = startMs
  clock.suspendedMs = 1_700_000_000_000
  const settle = async (): Promise<void> => {
    for (let quiet = 0; quiet < 3; quiet++) {
      if (deferred.length > 0) quiet = 0
      for (const callback of deferred.splice(0)) callback()
      // One turn of the event loop empties the microtask queue.
      await new Promise((resolve) => setImmediate(resolve))
    }
  }
  const { now, wallNow, setTimer, defer } = clock
  return {
    now,
    wallNow,
    setTimer,
    defer,
    settle,
    async advance(ms) {
      const endMs = clock.time + ms
      await settle()
      for (const callback of clock.expiring(endMs - clock.time)) {
        callback()
        await settle()
      }
      await settle()
    },
    get timers() {
      return clock.pending
    },
  }
}
