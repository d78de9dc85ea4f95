// The health of a host, for a probe: one word, and the reasons for operators.
import type { Lifecycle, NodeId } from '@quorate/core'
import type {
  HealthReason,
  HostHealth,
  HostProgress,
  PendingGroup,
  UnreachablePeer,
} from '../api/host.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'

const REASONS_MAX = 100

/** Checks a host's state and each of its replicas. */
export function healthOf(
  status: Lifecycle,
  draining: boolean,
  spaceLow: boolean,
  replicas: Iterable<HostedReplica>,
  obstacles: readonly HealthReason[],
  progress: HostProgress | undefined,
): HostHealth {
  if (status !== 'open') {
    return { status: 'failed', reasons: [{ code: 'NOT_OPEN', message: `the host is ${status}` }] }
  }
  const reasons: HealthReason[] = []
  let failed = obstacles.some(({ code }) => code === 'REPLICA_FAILED')
  const add = (reason: HealthReason): void => {
    if (reasons.length < REASONS_MAX) reasons.push(reason)
  }
  for (const obstacle of obstacles) add(obstacle)
  if (draining) add({ code: 'DRAINING', message: 'the host is about to leave' })
  if (spaceLow) add({ code: 'SPACE_LOW', message: 'the disk is nearly full' })
  for (const replica of replicas) {
    const { group, failure, full } = replica
    if (failure !== undefined) {
      failed = true
      add({ code: 'REPLICA_FAILED', group, message: `${failure.code}: ${failure.message}` })
    } else if (full) {
      add({ code: 'DISK_FULL', group, message: 'the disk refuses writes for lack of room' })
    } else if (replica.status === 'open' && replica.consensus().leader === undefined) {
      add({ code: 'NO_LEADER', group, message: replica.obstacle ?? 'no leader is known' })
    }
  }
  if (progress !== undefined) return { status: failed ? 'failed' : 'degraded', reasons, progress }
  if (failed) return { status: 'failed', reasons }
  return { status: reasons.length === 0 ? 'ok' : 'degraded', reasons }
}

/**
 * Adds the hosts without an address. They are not among the reasons, because programs may handle every code of those.
 *
 * @param holders - those that hold replicas. The others may be dead and replaced, and do not affect the status.
 */
export function withMissingAddresses(
  health: HostHealth,
  holders: readonly NodeId[],
  others: readonly NodeId[],
): HostHealth {
  if (holders.length + others.length === 0) return health
  const status = health.status === 'ok' && holders.length > 0 ? 'degraded' : health.status
  return { ...health, status, missingAddresses: [...new Set([...holders, ...others])].sort() }
}

/** Adds the unreachable peers. The status stays, so that one failed host does not fail the probes of the others. */
export function withUnreachablePeers(
  health: HostHealth,
  peers: readonly UnreachablePeer[],
): HostHealth {
  return peers.length === 0 ? health : { ...health, unreachablePeers: peers }
}

/** Adds the groups in which the host does not count. Like missing addresses, they have no reason code. */
export function withPendingGroups(
  health: HostHealth,
  replicas: Iterable<HostedReplica>,
): HostHealth {
  const pending: PendingGroup[] = []
  for (const { admission } of replicas)
    if (admission !== undefined && pending.push(admission) === REASONS_MAX) break
  if (pending.length === 0) return health
  const status = health.status === 'failed' ? 'failed' : 'degraded'
  return { ...health, status, pendingGroups: pending }
}

/** Adds a quota that is used up. It has no reason code either, and the host still serves reads and deletes. */
export function withQuota(health: HostHealth, quotaExceeded: string | undefined): HostHealth {
  if (quotaExceeded === undefined) return health
  return { ...health, status: health.status === 'failed' ? 'failed' : 'degraded', quotaExceeded }
}
