// Gives the system errors of the offline tools a code and a remedy.
import { QuorateError, isQuorateError, systemCode } from '@quorate/core'
import { isFailedAllocation, isNoSpace, isRefused, lacksResources } from '../files/fs.ts'

/** Converts a system error to a typed error, and returns any other error unchanged. */
export function toolFailed(directory: string, cause: unknown): unknown {
  if (isQuorateError(cause) || !(cause instanceof Error)) return cause
  if (systemCode(cause) === '' && !isFailedAllocation(cause)) return cause
  const what = `${directory} cannot be checked or repaired: ${cause.message}`
  if (isNoSpace(cause))
    return new QuorateError('NO_SPACE', `${what}; free some space, and run it again`, { cause })
  return new QuorateError('STORAGE_FAILED', `${what}; ${remedyFor(cause)}`, { cause })
}

/** What to do about an error of the system. */
function remedyFor(cause: Error): string {
  if (isRefused(cause)) return 'run it as the owner of the files there'
  if (isFailedAllocation(cause)) return 'free some memory, and run it again'
  if (lacksResources(cause)) return 'raise the limit of open files or of memory, and run it again'
  return 'copy what can be read to a sound disk and run it there, or rebuild this host from its peers'
}
