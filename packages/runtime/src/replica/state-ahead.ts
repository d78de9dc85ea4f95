// Explains why a replica cannot start if its state machine has applied entries that its log lacks.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { ConsensusCore, DurableState, GroupId, LogIndex } from '@quorate/core'

/**
 * Creates a replica's core. The core decides whether the state may be ahead of the log, as it may be after a repair.
 *
 * @throws QuorateError `STORAGE_CORRUPT` with the remedy, if the core refuses such a state
 */
export function withinLog<Core extends ConsensusCore>(
  group: GroupId,
  { lastIndex }: DurableState,
  appliedIndex: LogIndex,
  create: () => Core,
): Core {
  try {
    return create()
  } catch (cause) {
    if (appliedIndex <= lastIndex || !isQuorateError(cause, 'STORAGE_CORRUPT')) throw cause
    throw new QuorateError(
      'STORAGE_CORRUPT',
      `the state machine of group "${group}" has applied up to ${appliedIndex}, but the log ends at ${lastIndex}; put the current log back, or delete all data of this host and let it rejoin`,
      { cause, details: { database: 'ahead' } },
    )
  }
}
