// Lets a host change between Raft and Paxos, although its options name only one of them.
import { startingWith } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { switchable } from '@quorate/runtime'

/**
 * Adds the other built-in algorithm, with the same timeouts. A custom algorithm stays as it is, and so does one whose
 * options the other cannot honour.
 *
 * @param initial - the algorithm that the store was created with, if it is known
 */
export function withBothAlgorithms(
  given: ConsensusFactory,
  initial: string | undefined,
): ConsensusFactory {
  const { name, sharedOptions } = given
  if (sharedOptions === undefined || (name !== 'raft' && name !== 'paxos'))
    return startingWith(given, initial)
  try {
    return startingWith(switchable(given, (name === 'raft' ? paxos : raft)(sharedOptions)), initial)
  } catch (error) {
    // For example, Raft allows longer election timeouts than Paxos.
    if (isQuorateError(error, 'INVALID_OPTIONS')) return given
    throw error
  }
}
