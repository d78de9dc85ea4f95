// The errors that the parts of the adapter share.
import { QuorateError, isQuorateError } from '@quorate/core'

/** Wraps an error of a backend, keeping its message. */
export function failure(cause: unknown): QuorateError {
  const reason = cause instanceof Error ? cause.message : String(cause)
  return new QuorateError('STORAGE_FAILED', `the storage failed: ${reason}`, { cause })
}

/** Rethrows an error of a backend as a `QuorateError`. */
export function throwTyped(error: unknown): never {
  throw isQuorateError(error) ? error : failure(error)
}

/** The error for stored data that is damaged or missing. */
export function corrupt(problem: string): QuorateError {
  return new QuorateError(
    'STORAGE_CORRUPT',
    `${problem}; move this host's data away and rejoin the cluster, or restore a backup`,
  )
}
