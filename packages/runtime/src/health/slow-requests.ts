// Logs requests that take long, with the stage that they waited for, and at most one line per interval. Also
// logs a blocked event loop, which makes requests look as if they had waited for other hosts.
import type { Clock, Histogram, LogFields, Logger } from '@quorate/core'

/** A request is slow from this duration. */
export const SLOW_REQUEST_MS = 1_000
const INTERVAL_MS = 10_000

/** What a request waited for: this host's disk, a majority of the voters, or the state machine. */
export type Stage = 'disk' | 'quorum' | 'apply'

/** Reports a slow request. `describe` is called only if the request is logged. */
export type ReportSlowRequest = (describe: () => LogFields & { readonly stage: Stage }) => void

export function slowRequestLog(clock: Pick<Clock, 'now'>, logger: Logger): ReportSlowRequest {
  let nextAtMs = -Infinity
  let suppressed = 0
  return (describe) => {
    if (clock.now() < nextAtMs) return void suppressed++
    logger.warn({ alarm: 'slow', ...describe(), suppressed }, 'slow request')
    nextAtMs = clock.now() + INTERVAL_MS
    suppressed = 0
  }
}

/** Wraps the histogram of late timers. A line takes a block of a second, which bounds their rate. */
export function loggingStalls(stalls: Histogram, logger: Logger): Histogram {
  return {
    record(seconds) {
      stalls.record(seconds)
      const ms = Math.round(1_000 * seconds)
      if (ms >= SLOW_REQUEST_MS)
        logger.warn({ alarm: 'slow', ms }, 'the event loop was blocked, or the process was paused')
    },
  }
}
