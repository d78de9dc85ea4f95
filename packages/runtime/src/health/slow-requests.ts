// Logs requests that take long, with the stage that they waited for, and at most one line per interval.
import type { Clock, LogFields, Logger } from '@quorate/core'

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
