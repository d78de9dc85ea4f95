// Notices that the machine was suspended: its monotonic clock stops then, and its wall clock does not. What
// holds for a time, such as a lease, would seem to hold for as much longer.
import type { Clock, ReadMode } from '@quorate/core'

/** What the two clocks may part by from one look to the next, besides the drift between them. */
const TOLERANCE_MS = 10
const DRIFT = 0.001
/** Deadlines of all groups of a host stay on one grid where their time skips whole seconds. */
const GRID_MS = 1_000

/** The suspensions of a machine. */
export interface Suspensions {
  /** For how many milliseconds the monotonic clock has stood still by now, or a little more. */
  totalMs(): number
  /**
   * The mode for a read: by a quorum where a state that seems to be as fresh as asked for could be one from
   * before a suspension.
   */
  modeOf(mode: ReadMode): ReadMode
}

/** Begins to watch the clocks. A wall clock that is set forward looks like a suspension. */
export function watchSuspensions(clock: Clock): Suspensions {
  // Held up between the two, this process reads too little, never too much.
  const read = (): number => clock.wallNow() - clock.now()
  let aheadMs = read()
  let lookedMs = clock.now()
  let total = 0
  let lastMs = -Infinity

  const totalMs = (): number => {
    const wallMs = clock.wallNow()
    const now = clock.now()
    const toleranceMs = TOLERANCE_MS + (now - lookedMs) * DRIFT
    let found = wallMs - now
    if (found < aheadMs - toleranceMs) found = Math.max(found, read())
    if (found > aheadMs + toleranceMs) {
      total += Math.ceil((found - aheadMs) / GRID_MS) * GRID_MS
      lastMs = now
    }
    aheadMs = found
    lookedMs = now
    return total
  }

  return {
    totalMs,
    modeOf(mode) {
      // Of any age will do, also where no quorum can be had.
      if (typeof mode === 'string' || mode.maxStalenessMs === Infinity) return mode
      totalMs()
      return clock.now() - lastMs <= mode.maxStalenessMs ? 'quorum' : mode
    },
  }
}
