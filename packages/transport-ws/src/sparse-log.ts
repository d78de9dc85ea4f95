// Rate-limits warnings about rejected connections, so that unauthenticated callers cannot fill the
// disk with log lines.
import type { Clock, LogFields, Logger } from '@quorate/core'

const WINDOW_MS = 10_000
const LINES_MAX = 10

/**
 * Returns a function that logs at most ten warnings in ten seconds, and drops the rest. The next
 * warning that is logged gives the number of dropped warnings in its `leftOut` field.
 */
export function sparseWarnings(
  clock: Clock,
  logger: Logger,
): (fields: LogFields, message: string) => void {
  let windowEndsMs = Number.NEGATIVE_INFINITY
  let lines = 0
  let leftOut = 0
  return (fields, message) => {
    if (clock.now() >= windowEndsMs) {
      windowEndsMs = clock.now() + WINDOW_MS
      lines = 0
    }
    if (lines === LINES_MAX) {
      leftOut++
      return
    }
    lines++
    logger.warn(leftOut === 0 ? fields : { ...fields, leftOut }, message)
    leftOut = 0
  }
}
