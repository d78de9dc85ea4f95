// The errors of the journal: a full disk, which is temporary, and a failure, which is permanent.
import { AssertionError, QuorateError, defined, isQuorateError } from '@quorate/core'
import { isFailedAllocation, isNoSpace, isRefused } from '../files/fs.ts'
import type { RecordDraft } from '../format/frame.ts'
import { frameBytes } from '../format/frame.ts'
import {
  FRAME_BYTES_MAX,
  HARD_STATE_BYTES_MAX,
  PAYLOAD_BYTES_MAX,
  TYPE_HARD_STATE,
} from '../format/layout.ts'
import { isFullJob } from '../pipe/log-pipe.ts'

/**
 * Refuses a write that a start could not read back.
 *
 * @throws QuorateError `LIMIT_EXCEEDED`
 */
export function checkRecords(records: readonly RecordDraft[]): void {
  for (const { type, payload } of records) {
    if (type === TYPE_HARD_STATE) check('a hard state', payload.length, HARD_STATE_BYTES_MAX)
    else check('an entry', payload.length, PAYLOAD_BYTES_MAX)
  }
  check('a batch', frameBytes(records), FRAME_BYTES_MAX)
}

function check(what: string, size: number, limit: number): void {
  if (size <= limit) return
  throw new QuorateError(
    'LIMIT_EXCEEDED',
    `${what} of ${size} bytes exceeds the ${limit} that the log can hold; nothing of this write was stored`,
    { details: { limit, size } },
  )
}

/** The error of a storage that cannot continue. */
export function storageFailed(what: string, cause: unknown): QuorateError {
  const reason = cause instanceof Error ? cause.message : String(cause)
  const remedy =
    cause instanceof AssertionError
      ? 'this is a bug, not a disk fault: restart this host, and report it'
      : 'restart this host once the disk is repaired'
  return new QuorateError('STORAGE_FAILED', `${what}: ${reason}; ${remedy}`, { cause })
}

/**
 * Rethrows any error but a full disk. For a seal, which only distinguishes a lost segment from one that never
 * existed.
 */
export function exceptFull(error: unknown): void {
  if (!isFullJob(error)) throw error
}

/** The error of a write that found the disk full. */
export function noRoom(): QuorateError {
  return defined(noSpace({ code: 'ENOSPC' }), 'this code says so')
}

/** Converts a system error to `NO_SPACE`; `undefined` if it has another cause. */
export function noSpace(cause: unknown): QuorateError | undefined {
  if (!isNoSpace(cause)) return undefined
  return new QuorateError(
    'NO_SPACE',
    'the disk is full: free some space, or add some; nothing of this write was stored',
    { cause },
  )
}

/** Converts a system error during `open` to a typed error. */
export function asStorageError(error: unknown, directory: string): unknown {
  if (isQuorateError(error)) return error
  const full = noSpace(error)
  if (full !== undefined) return full
  if (!(error instanceof Error) || !('code' in error || isFailedAllocation(error))) return error
  const remedy = isRefused(error)
    ? '; the user that runs this host must be able to write all files there: see their owner and attributes'
    : ''
  return new QuorateError(
    'STORAGE_FAILED',
    `${directory} cannot be opened: ${error.message}${remedy}`,
    { cause: error },
  )
}

/** The error of a storage whose files were deleted or moved while it was open. */
export function directoryRemoved(directory: string): QuorateError {
  return new QuorateError(
    'STORAGE_FAILED',
    `the data directory ${directory} was removed while in use: put it back and restart this host. If the data is lost, a host of a cluster recovers it from its peers at the restart; a single host needs a backup`,
  )
}
