// Reads entries that a core requests from the log, and handles missing ones.
import type { Entry, EntryRange, LogStorage } from '@quorate/core'
import { isQuorateError, QuorateError } from '@quorate/core'

/**
 * Reads entries; `undefined` where a snapshot or a truncation has removed them. Damaged entries are not missing
 * ones: the replica must stop, so that another one leads, and at the next start the storage reports
 * the entries to fetch.
 *
 * @param wasTruncated - whether the log was truncated since this call: a storage may look at the range only later
 * @throws QuorateError the error of the storage
 */
export async function readBack(
  log: Pick<LogStorage, 'read'>,
  range: EntryRange,
  wasTruncated: () => boolean,
): Promise<readonly Entry[] | undefined> {
  try {
    return await log.read(range)
  } catch (error) {
    if (isQuorateError(error, 'COMPACTED')) return undefined
    if (isQuorateError(error, 'INVALID_ARGUMENT') && wasTruncated()) return undefined
    if (isQuorateError(error)) throw error
    throw new QuorateError('STORAGE_FAILED', 'the log could not be read', { cause: error })
  }
}
