// The response of /readyz. A load balancer needs to know whether this host can serve at all; a rolling restart needs
// the strict check, whether every group on this host is available.
import type { HostedBlobs } from '@quorate/blobs'
import { isQuorateError } from '@quorate/core'
import type { Kv } from '@quorate/kv'
import type { HealthReason, Host } from '@quorate/runtime'
import type { HostDirectory } from '../../membership/host-directory.ts'
import { CATALOG_GROUP } from '../topics/names.ts'
import { hasLeft, isAvailable, reachesQuorum } from './availability.ts'

/** A full disk still serves reads. */
const HARMLESS: ReadonlySet<Obstacle['code']> = new Set(['DISK_FULL', 'SPACE_LOW'])
const REASONS_MAX = 100

/** Why a host cannot serve some or all requests. */
interface Obstacle {
  readonly code:
    | HealthReason['code']
    | 'NO_QUORUM'
    | 'REMOVED'
    | 'JOINING'
    | 'SHUTTING_DOWN'
    | 'STALLED'
  /** The shard or the shard map; `undefined` if the whole host is affected. */
  readonly group?: string | undefined
  readonly message: string
}

/** Whether a host should get requests. */
export interface Readiness {
  readonly ready: boolean
  /** What is unavailable, also if the host is ready. The strict check passes only if this is empty. */
  readonly reasons: readonly Obstacle[]
}

/** The readiness of a host that was asked to stop. */
export const SHUTTING_DOWN: Readiness = {
  ready: false,
  reasons: [{ code: 'SHUTTING_DOWN', message: 'this host is about to stop' }],
}

/** Whether a host is ready and has all of its data. A truncated list of reasons does not show that. */
export function hasJoined({ ready, reasons }: Readiness): boolean {
  return ready && reasons.length < REASONS_MAX && reasons.every(({ code }) => code !== 'JOINING')
}

/** A host is ready if nothing affects it as a whole, and at least one of its shards is available. */
export function readinessOf(
  host: Host,
  kv: Pick<Kv, 'name' | 'access' | 'identity' | 'cluster'>,
  directory?: Pick<HostDirectory, 'hosts'>,
  blobs?: Pick<HostedBlobs, 'isCaughtUp'>,
): Readiness {
  if (hasLeft(host, directory)) {
    const message = 'this host has left the cluster: stop it'
    return { ready: false, reasons: [{ code: 'REMOVED', message }] }
  }
  const isOfStore = new RegExp(`^${kv.name}-(\\d+|map)$`)
  const replicas = host.replicas().filter(({ group }) => isOfStore.test(group))
  const withSets = host.replicas().filter(({ group }) => group !== CATALOG_GROUP)
  const reasons: Obstacle[] = withSets
    .filter((replica) => !reachesQuorum(host, replica))
    .map(({ group }) => noQuorum('this host does not reach a majority of its voters', group))
  const { reasons: problems, progress } = host.health()
  reasons.push(...problems.filter(matters))
  if (progress?.verdict === 'stalled')
    reasons.unshift({ code: 'STALLED', group: progress.group, message: progress.reason })
  // A host with a new disk can forward requests, but a rolling restart must wait until it votes again.
  if (kv.identity?.status().state === 'joining')
    reasons.push({
      code: 'JOINING',
      group: `${kv.name}-map`,
      message: 'this host does not have all of its replicas yet',
    })
  for (const { group } of withSets.filter((replica) => replica.consensus().isJoining === true))
    reasons.push({ code: 'JOINING', group, message: 'this replica has not been admitted yet' })
  if (kv.cluster?.hasCaughtUp() === false)
    reasons.push({
      code: 'JOINING',
      group: 'sets',
      message:
        'not all replicas of topics and custom stores on this host are in service and migrated: see "quorate status"',
    })
  if (blobs?.isCaughtUp === false)
    reasons.push({
      code: 'JOINING',
      group: 'blobs',
      message: 'this host does not have all of its blob blocks yet',
    })
  if (!knowsUsers(kv)) reasons.unshift(noQuorum('users cannot be checked without the shard map'))
  // A new or drained host forwards all requests.
  if (replicas.length === 0 && host.reachablePeers?.().length === 0)
    reasons.unshift(noQuorum('this host has no replicas and reaches no peer'))
  // The shard map alone serves no key: it counts only on a host without shards.
  const shards = replicas.filter(({ group }) => !group.endsWith('-map'))
  const needed = shards.length > 0 ? shards : replicas
  const serves = needed.length === 0 || needed.some((replica) => isAvailable(host, replica))
  const ready = serves && reasons.every(({ group }) => group !== undefined)
  return { ready, reasons: reasons.slice(0, REASONS_MAX) }
}

function noQuorum(message: string, group?: string): Obstacle {
  return { code: 'NO_QUORUM', group, message }
}

/** A catalog of release 0.1.0 has no quorum until enough hosts are restarted with topics. */
function matters({ code, group = '' }: Obstacle): boolean {
  return code === 'REPLICA_FAILED' || (!HARMLESS.has(code) && group !== CATALOG_GROUP)
}

function knowsUsers({ access }: Pick<Kv, 'access'>): boolean {
  try {
    if (access.isOn) access.tokenOf('')
    return true
  } catch (error) {
    if (isQuorateError(error, 'UNAVAILABLE')) return false
    throw error
  }
}
