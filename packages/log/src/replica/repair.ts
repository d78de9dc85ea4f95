// Replaces the damaged records of a replica: it gives up leadership and fetches a snapshot. Its consensus log is intact,
// so it keeps voting, and its records are deleted only once a complete copy has arrived.
import type { Replica } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import type { PartitionMachine } from '../disk/partition-machine.ts'
import { ATTEMPT_MS } from '../wire/requests.ts'

const RETRY_MS = 200
const RETRY_MS_MAX = 30_000
const REFILL_MS = 600_000

/** Resolves once the damage is gone, the replica has stopped or the signal is aborted. */
export async function repair(
  { clock, logger, metrics }: Host,
  replica: Replica,
  machine: PartitionMachine,
  signal: AbortSignal,
): Promise<void> {
  const { group } = replica
  logger.error(
    { group, error: machine.damage },
    'a partition replica is damaged and needs a copy from another replica',
  )
  metrics
    .counter('quorate_storage_damage_total', 'Corruptions found in the log, snapshots or topics')
    .add(1)
  for (let attempt = 0; machine.damage !== undefined; attempt++) {
    if (signal.aborted || replica.status !== 'open') return
    try {
      await stepDown(replica, attempt, signal)
      await replica.refill({ signal, timeoutMs: REFILL_MS })
    } catch (error) {
      logger.debug({ group, error }, 'the repair of a partition replica will be retried')
      await sleep(clock, backoffMs(attempt, RETRY_MS, RETRY_MS_MAX), signal)
    }
  }
  logger.info({ group }, 'a damaged partition replica has been repaired')
}

/** Tries the voters in turn, since the most advanced one may be damaged too. */
async function stepDown(replica: Replica, attempt: number, signal: AbortSignal): Promise<void> {
  const { role, peers, membership } = replica.consensus()
  const successors = peers
    .filter(({ id }) => id !== replica.id && membership.voters.includes(id))
    .toSorted((a, b) => Number(b.active) - Number(a.active) || b.matchIndex - a.matchIndex)
  const successor = successors[attempt % successors.length]
  if (role === 'leader' && successor !== undefined)
    await replica.transferLeadership(successor.id, { signal, timeoutMs: ATTEMPT_MS })
}
