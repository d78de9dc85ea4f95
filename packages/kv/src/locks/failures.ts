// Which failures of the store end work with locks, and which are worth another attempt.
import { isQuorateError } from '@quorate/core'

/** Whether the error may be temporary, so that another attempt can succeed. */
export function mayPass(error: unknown): boolean {
  if (!isQuorateError(error)) return false
  return (
    error.retryable ||
    ['TIMEOUT', 'OUTCOME_UNKNOWN', 'SESSION_EXPIRED', 'ABORTED'].includes(error.code)
  )
}
