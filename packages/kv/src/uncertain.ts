// Tells failed writes that had no effect from those whose outcome is unknown.
import { isQuorateError } from '@quorate/core'

/** Whether a write that has failed may have been applied. */
export function isUncertain(error: unknown): boolean {
  return isQuorateError(error, 'OUTCOME_UNKNOWN') || isQuorateError(error, 'SESSION_EXPIRED')
}
