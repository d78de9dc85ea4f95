// Keeps a removal from the core while the remaining voters could not commit it. A core runs one change at a time and
// cannot withdraw it, so the removal of a running voter would block the removal of the failed one.
import { QuorateError } from '@quorate/core'
import type { ConsensusFactory, NodeId } from '@quorate/core'

/**
 * Resolves as soon as a quorum of the remaining voters has responded, or if `removed` cannot vote either.
 *
 * @param canVote asks a voter, and never rejects. A connection proves nothing, because its host may be frozen.
 * @throws QuorateError `OUTCOME_UNKNOWN`, since that is the code after which programs repeat a removal
 */
export async function checkRemoval(
  consensus: ConsensusFactory,
  voters: readonly NodeId[],
  removed: NodeId,
  canVote: (voter: NodeId) => Promise<boolean>,
): Promise<void> {
  const remaining = voters.filter((voter) => voter !== removed)
  const needed = consensus.commitQuorum?.(remaining.length)
  // The core itself refuses a membership that is smaller than its quorum.
  if (needed === undefined || needed > remaining.length || !voters.includes(removed)) return
  const running = new Set<NodeId>()
  const missing = (): NodeId[] => remaining.filter((voter) => !running.has(voter))
  const hasQuorum = (): boolean => remaining.length - missing().length >= needed
  await new Promise<void>((resolve, reject) => {
    const responses = voters.map(async (voter) => {
      if (await canVote(voter)) running.add(voter)
      if (hasQuorum()) resolve()
    })
    Promise.all(responses).then(() => resolve(), reject)
  })
  if (hasQuorum() || !running.has(removed)) return
  const names = missing().join(', ')
  const message = `without ${removed}, the group needs ${needed} of the voters ${remaining.join(', ')}, but ${names} cannot vote now; first start or remove ${names}`
  throw new QuorateError('OUTCOME_UNKNOWN', message)
}
