// Restores the voters of a group after quorum loss, and its preferred leader after a restart. Only for fixed placement.
import type { Logger, NodeId, Replica } from '@quorate/core'
import { ATTEMPT_MS } from '../wire/requests.ts'

const LAG_ENTRIES_MAX = 64

/** On a leader, promotes the learners that have caught up. */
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

/** On a leader, transfers leadership to a voter if it has caught up. */
export async function preferLeader(
  replica: Replica,
  preferred: NodeId,
  signal: AbortSignal,
): Promise<void> {
  const { role, membership, peers, commitIndex } = replica.consensus()
  if (role !== 'leader' || preferred === replica.id || !membership.voters.includes(preferred))
    return
  const peer = peers.find(({ id }) => id === preferred)
  if (peer?.active === true && peer.matchIndex >= Math.max(1, commitIndex - LAG_ENTRIES_MAX))
    await replica.transferLeadership(preferred, {
      timeoutMs: ATTEMPT_MS,
      signal,
      waitUntilReady: true,
    })
}
