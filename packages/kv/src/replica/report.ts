// The report of one host about its replicas, and the status that is built from the reports of all
// hosts. Reports are JSON, for readers and dashboards.
import { firstGroups, mapVoters, shownHost } from '@quorate/cluster/internal'
import type { HostFacts } from '@quorate/cluster/internal'
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { NodeId, Replica, ShardId } from '@quorate/core'
import { dataBytes } from '../machine/growth.ts'
import { rangeJson } from '../machine/key-range.ts'
import type { ReplicaMachine } from '../machine/shard-machine.ts'
import type { Route } from '../routing/routes.ts'
import type { HostStatus, KvStatus, MapStatus, ShardReplicaStatus, ShardStatus } from '../kv.ts'

/** The state of one replica in its host's report. */
export interface ReplicaReport extends ShardReplicaStatus {
  readonly shard: ShardId
  /** The name of its group. */
  readonly group: string
  /** The shard's epoch, as far as it has applied. */
  readonly epoch: number
  /** Its known leader. */
  readonly leader: NodeId | undefined
  /** The epoch of that leader's reign. */
  readonly term: number
  readonly algorithm?: string | undefined
  /** Its known voters. */
  readonly voters: readonly NodeId[]
  /** Whether its vote does not count yet. */
  readonly isJoining?: boolean | undefined
  /** Its known learners. */
  readonly learners: readonly NodeId[]
  /** How many keys it has. */
  readonly keys: number
  /** Bytes of keys and values. */
  readonly bytes: number
}

/** The state of one host. */
export interface HostReport extends HostFacts {
  readonly host: NodeId
  /** Where clients connect to it. */
  readonly address: string | undefined
  /** Where other clients connect to it, by what they are of. */
  readonly services?: Readonly<Record<string, string>> | undefined
  readonly replicas: readonly ReplicaReport[]
  readonly omittedGroups?: KvStatus['omittedGroups']
  /** Set if it keeps its keys on disk. */
  readonly onDisk?: boolean | undefined
  readonly certificateExpiresMs?: HostStatus['certificateExpiresMs']
}

interface ReportedReplica {
  readonly replica: Replica
  readonly machine: ReplicaMachine
  readonly requests: number
}

/** The report of a host's replica of a shard. */
export function replicaReport(
  host: NodeId,
  shard: ShardId,
  { replica, machine, requests }: ReportedReplica,
): ReplicaReport {
  const status = replica.consensus()
  const { role, leader, appliedIndex, commitIndex, lastIndex, membership } = status
  const { keys, bytes, sessions, epoch } = machine.info()
  return {
    shard,
    group: replica.group,
    host,
    role,
    leader,
    term: status.epoch,
    algorithm: status.algorithm,
    epoch,
    voters: membership.voters,
    isJoining: status.isJoining,
    learners: membership.learners,
    appliedIndex,
    commitIndex,
    lastIndex,
    sessions,
    keys,
    bytes,
    requests,
  }
}

/** The data for a status. */
export interface StatusParts {
  /** The name of the store. */
  readonly name: string
  readonly cluster: string
  readonly mapVersion: number
  /** The hosts that should answer. */
  readonly hosts: readonly NodeId[]
  /** Hosts that the answering host cannot reach. */
  readonly suspects: ReadonlySet<NodeId>
  readonly hasNeverJoined?: ((host: NodeId) => boolean) | undefined
  /** The last known version of a host. */
  versionOf?(host: NodeId): string | undefined
  /** The received reports. */
  readonly reports: readonly HostReport[]
  /** How many replicas each shard should have. */
  readonly replicas: number
  /** The voters of the map's group, in a managed store. */
  readonly mapVoters?: readonly NodeId[] | undefined
  /** The shards, and the hosts that should hold them. */
  readonly shards: readonly Route[]
  /** Whether shards are sorted ranges of keys. */
  readonly ranged: boolean
  /** The name of a shard's group. */
  group(shard: ShardId): string
}

/** One picture of all reports. */
export function statusOf(parts: StatusParts): KvStatus {
  const byShard = new Map<ShardId, ReplicaReport[]>()
  for (const report of parts.reports) {
    for (const replica of report.replicas) {
      const list = byShard.get(replica.shard)
      if (list === undefined) byShard.set(replica.shard, [replica])
      else list.push(replica)
    }
  }
  const shards = parts.shards
    // A range that was merged into another is remembered for its sessions alone.
    .filter(({ range }) => !parts.ranged || range !== undefined)
    .map((route) => shardStatus(route, parts, byShard.get(route.shard) ?? []))
  const { name, cluster, mapVersion } = parts
  const hosts = parts.hosts.map((id): HostStatus => {
    const report = parts.reports.find(({ host }) => host === id)
    const replicas = report?.replicas ?? []
    const standing = {
      id,
      version: parts.versionOf?.(id),
      suspect: parts.suspects.has(id),
      neverJoined: parts.hasNeverJoined?.(id) === true,
      address: report?.address,
      leads: shards.filter(({ leader }) => leader === id).length,
      replicas: replicas.length,
    }
    const keyBytes = replicas.reduce((sum, replica) => sum + dataBytes(replica), 0)
    return {
      ...shownHost(standing, report, keyBytes),
      ...(report?.services === undefined ? {} : { services: report.services }),
      ...(report?.certificateExpiresMs !== undefined && {
        certificateExpiresMs: report.certificateExpiresMs,
      }),
      ...(report?.onDisk === true && { onDisk: true }),
    }
  })
  const stalled = new Set(
    hosts.flatMap(({ id, progress }) => (progress?.verdict === 'stalled' ? id : [])),
  )
  const map =
    parts.mapVoters &&
    mapVoters(parts.mapVoters, (id) => parts.reports.find(({ host }) => host === id))
  let failuresTolerated = map === undefined ? hosts.length : spareVotes(map)
  for (const { shard, voters } of shards) {
    // A replica on a replaced disk may have the log and still wait for its admission.
    const voting = (byShard.get(shard) ?? []).filter(
      (own) => own.voters.includes(own.host) && own.isJoining !== true && !stalled.has(own.host),
    )
    const available = voters.filter((id) => voting.some(({ host }) => host === id))
    failuresTolerated = Math.min(failuresTolerated, spareVotes({ voters, available }))
  }
  const redundancy = { replicationFactor: parts.replicas, ...(map && { map }), failuresTolerated }
  const omittedGroups = firstGroups(parts.reports.flatMap((report) => report.omittedGroups ?? []))
  const omitted = omittedGroups.length > 0 && { omittedGroups }
  return { name, cluster, mapVersion, hosts, shards, ...redundancy, ...omitted }
}

/** The available voters beyond a majority; -1 without a majority. */
function spareVotes({ voters, available }: MapStatus): number {
  return Math.max(-1, available.length - Math.floor(voters.length / 2) - 1)
}

function shardStatus(
  { shard, members: owners, range }: Route,
  parts: StatusParts,
  replicas: readonly ReplicaReport[],
): ShardStatus {
  const sorted = replicas.toSorted((a, b) => (a.host < b.host ? -1 : 1))
  // A replaced leader may not know it yet: the one with the greatest term is the current one.
  const leading = sorted
    .filter(({ role }) => role === 'leader')
    .toSorted((a, b) => b.term - a.term)[0]
  const furthest = sorted.toSorted((a, b) => b.appliedIndex - a.appliedIndex)[0]
  const best = leading ?? furthest
  return {
    shard,
    group: parts.group(shard),
    epoch: best?.epoch ?? 0,
    leader: leading?.host ?? leaderByHearsay(sorted, parts.reports),
    term: best?.term ?? 0,
    ...(best?.algorithm !== undefined && { algorithm: best.algorithm }),
    voters: best?.voters ?? [],
    learners: best?.learners ?? [],
    owners,
    underReplicated: present(best, sorted) < parts.replicas,
    replicas: sorted.map((replica) => {
      const { host, role, appliedIndex, commitIndex, lastIndex, sessions, requests } = replica
      return { host, role, appliedIndex, commitIndex, lastIndex, sessions, requests }
    }),
    keys: best?.keys ?? 0,
    bytes: best?.bytes ?? 0,
    requests: sorted.reduce((sum, { requests = 0 }) => sum + requests, 0),
    ...(range === undefined ? {} : { range: rangeJson(range) }),
  }
}

/** The leader by the reports of others, if its own host did not answer. */
function leaderByHearsay(
  replicas: readonly ReplicaReport[],
  reports: readonly HostReport[],
): NodeId | undefined {
  const [newest] = replicas.toSorted((a, b) => b.term - a.term)
  const found = replicas.find(({ term, leader }) => term === newest?.term && leader !== undefined)
  // If that host had answered, it would have reported its leadership.
  return reports.some(({ host }) => host === found?.leader) ? undefined : found?.leader
}

/** How many of a shard's voters answered. */
function present(best: ReplicaReport | undefined, all: readonly ReplicaReport[]): number {
  return all.filter(({ host }) => best?.voters.includes(host) === true).length
}

/** A report or status as bytes. */
export function encodeJson(value: HostReport | KvStatus | readonly ShardId[]): Uint8Array {
  return encodeUtf8(JSON.stringify(value))
}

/**
 * Reads a report.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeReport(bytes: Uint8Array): HostReport {
  const report = parse(bytes) as Partial<HostReport>
  if (typeof report.host !== 'string' || !Array.isArray(report.replicas)) throw malformed()
  return report as HostReport
}

/**
 * Reads a status.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeStatus(bytes: Uint8Array): KvStatus {
  const status = parse(bytes) as Partial<KvStatus>
  if (typeof status.name !== 'string' || !Array.isArray(status.shards)) throw malformed()
  return status as KvStatus
}

function parse(bytes: Uint8Array): object {
  let value: unknown
  try {
    value = JSON.parse(decodeUtf8(bytes))
  } catch (cause) {
    throw malformed(cause)
  }
  if (typeof value !== 'object' || value === null) throw malformed()
  return value
}

function malformed(cause?: unknown): QuorateError {
  return new QuorateError('MALFORMED', 'a status that cannot be read', { cause })
}
