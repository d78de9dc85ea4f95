// Restores the voters of a log's groups after a recovery from quorum loss, which turns all but one of them into learners.
import type { Logger, Replica } from '@quorate/core'
import { ATTEMPT_MS } from '../wire/requests.ts'

const LAG_ENTRIES_MAX = 64

/** On a leader, makes voters of the learners that have caught up. */
export async function promoteLearners(
  replica: Replica,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  const { membership, peers, commitIndex } = replica.consensus()
  const { voters, learners, version } = membership
  const ready = peers
    .filter(
      ({ id, active, matchIndex }) =>
        learners.includes(id) && active && matchIndex >= Math.max(1, commitIndex - LAG_ENTRIES_MAX),
    )
    .map(({ id }) => id)
  if (ready.length === 0) return
  await replica.changeMembership(
    { voters: [...voters, ...ready], learners: learners.filter((id) => !ready.includes(id)) },
    { expectedVersion: version, timeoutMs: ATTEMPT_MS, signal },
  )
  if (ready.length < learners.length) return
  logger.warn({ group: replica.group }, 'a recovered topic group is fully replicated again')
}
