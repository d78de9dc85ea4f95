// The time that a shard's leader stamps: the median time of all hosts. If log time is already ahead
// of it, because it was stamped by a wrong clock, log time continues at its own rate.
import type { Clock } from '@quorate/core'

/** Log time that is ahead runs so much slower, and is met by the clocks in the end. */
const PACE = 0.999
/** Hosts differ by up to so much in the time of the majority: log time that is less far ahead waits for it. */
export const APART_MS = 1_000
/** By how much the rate of this host's clock may be wrong. */
const DRIFT_MAX = 0.1

export interface ShardTime {
  /** The time now, a whole number, given that of most hosts. */
  at(clusterMs: number): number
  /**
   * Records the log time after commands were applied, given the time of most hosts if that is known. A time that is
   * ahead of theirs is then at most {@link APART_MS} past log time.
   */
  applied(logMs: number, clusterMs: number | undefined): void
  /**
   * Records that the time of most hosts was determined again: log time may only have seemed ahead of the former one.
   *
   * @param laterMs - how much later it is than the former one; infinity if that was unknown, or not agreed
   */
  found(clusterMs: number | undefined, laterMs: number): void
}

/**
 * Makes the time of a shard. The clock of this host only shows whether log time has parted from the time of the
 * majority: it may run fast or slow, as while it is being corrected, and would carry log time away.
 */
export function shardTime(clock: Clock): ShardTime {
  let [logMs, sinceMs] = [0, clock.now()]
  /** The offset: how far log time was ahead, at a time of the majority. */
  let ahead = { byMs: 0, atMs: 0 }
  /** Whether log time was ahead at the last command, or may have been. */
  let wasAhead = false
  const aheadAt = (clusterMs: number): number => {
    const caughtUpMs = (clusterMs - ahead.atMs) * (1 - PACE)
    return ahead.byMs === 0 ? 0 : Math.max(0, ahead.byMs - caughtUpMs)
  }
  const time: ShardTime = {
    at(clusterMs) {
      const elapsedMs = clock.now() - sinceMs
      const expectedMs = logMs + elapsedMs * PACE
      let byMs = aheadAt(clusterMs)
      if (Math.abs(clusterMs + byMs - expectedMs) > APART_MS + elapsedMs * DRIFT_MAX) {
        byMs = Math.max(0, expectedMs - clusterMs)
        ahead = { byMs, atMs: clusterMs }
      }
      return Math.max(logMs, Math.round(clusterMs + byMs))
    },
    applied(nowMs, clusterMs) {
      // Also if log time has not moved: lifetimes that these commands began count from it.
      logMs = Math.max(logMs, nowMs)
      sinceMs = clock.now()
      wasAhead = logMs > (clusterMs ?? 0) + APART_MS
      // At once: later, a change of the offset could not be told from the drift of this clock.
      if ((wasAhead || ahead.byMs > 0) && clusterMs !== undefined) time.at(clusterMs)
    },
    found(clusterMs, laterMs) {
      // A clock that runs slow is corrected by less with each reading.
      if (clusterMs === undefined || laterMs <= APART_MS) return
      // An offset that a fast time has hidden comes back first, so that the bound below holds for it too.
      if (wasAhead) time.at(clusterMs)
      // After a long time without commands, `at` would take the correction for the drift of this clock.
      // Only the offset that is certain at any rate of this clock is kept.
      const byMs = Math.max(0, logMs + (clock.now() - sinceMs) * (1 - DRIFT_MAX) - clusterMs)
      if (byMs < aheadAt(clusterMs)) ahead = { byMs, atMs: clusterMs }
    },
  }
  return time
}
