// The status of a cluster without keys, in the shape that a key-value store reports, so that one command presents both.
import { isQuorateError } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
import type { Cluster } from '../api/cluster.ts'
import type { ClusterStatus } from '../api/status.ts'
import { askJson } from '../hosts/placed-store.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { healthFacts, mapVoters, placementStatus, shownHost } from './host-status.ts'
import type { HostFacts, MapVoters, PlacementStatus, ShownHost } from './host-status.ts'
import type { LocalSets } from './local-sets.ts'
import { REPORT_TIMEOUT_MS } from './status.ts'
import type { SetReport } from './status.ts'

/** What `createCluster` returns. */
export interface KeylessCluster extends Cluster {
  readonly localSets: LocalSets
  readonly identity: { hasNeverJoined(host: NodeId): boolean }
}

/** The status of the hosts, the shard map and the sets. A host's `leads` and `replicas` count the shards of sets. */
export interface OperatorStatus extends ClusterStatus, PlacementStatus {
  readonly name: string
  readonly cluster: string
  readonly mapVersion: number
  readonly hosts: readonly ShownHost[]
  /** The shards of keys. */
  readonly shards: readonly never[]
  readonly replicationFactor: number
  readonly map?: MapVoters | undefined
}

const NOT_STARTED: ClusterStatus = { sets: [], services: [], failuresTolerated: -1 }

export function isKeyless(cluster: Cluster): cluster is KeylessCluster {
  return (cluster as Partial<KeylessCluster>).localSets?.store.partitioner.shards === 0
}

/** Asks all hosts. It needs no quorum, and also works before the bootstrap. */
export async function operatorStatus(
  cluster: KeylessCluster,
  { timeoutMs = Infinity, signal }: CallOptions,
): Promise<OperatorStatus> {
  const { host, localSets, identity } = cluster
  const { store } = localSets
  // The status of the sets takes two steps.
  const stepMs = Math.ceil(timeoutMs / 2)
  const ask = (id: NodeId): Promise<HostFacts | undefined> =>
    factsOf(store, id, Math.min(stepMs, REPORT_TIMEOUT_MS))
  const isStarting = (await ask(host.id))?.notStarted !== undefined
  const { hosts: members, version: mapVersion, replicas: replicationFactor } = cluster.view()
  const voters = localSets.placement.map?.hosts
  const reports = new Map<NodeId, HostFacts>()
  const [status] = await Promise.all([
    isStarting ? NOT_STARTED : cluster.status({ timeoutMs: stepMs, signal }),
    ...[...new Set([...members.map(({ id }) => id), ...(voters ?? [])])].map(async (id) => {
      const facts = await ask(id)
      if (facts !== undefined) reports.set(id, facts)
    }),
  ])
  const total = (counts: 'hosts' | 'leaders', id: NodeId): number =>
    status.sets.reduce(
      (sum, set) => sum + (Object.hasOwn(set[counts], id) ? (set[counts][id] ?? 0) : 0),
      0,
    )
  const hosts = members.map(({ id, isSuspect }) =>
    shownHost(
      {
        id,
        version: store.features.versionOf(id),
        suspect: isSuspect,
        neverJoined: identity.hasNeverJoined(id),
        address: undefined,
        leads: total('leaders', id),
        replicas: total('hosts', id),
      },
      reports.get(id),
    ),
  )
  const jobs = new Map([...reports].map(([id, facts]) => [id, facts.jobs]))
  return {
    name: cluster.name,
    cluster: host.cluster,
    mapVersion,
    hosts,
    shards: [],
    replicationFactor,
    map: voters && mapVoters(voters, (id) => reports.get(id)),
    ...placementStatus(localSets.placement, {
      reports: jobs,
      shards: [],
      services: status.services,
    }),
    ...status,
  }
}

/** Resolves with `undefined` if the host does not respond. */
async function factsOf(
  store: PlacedStore,
  id: NodeId,
  timeoutMs: number,
): Promise<HostFacts | undefined> {
  try {
    const request = { op: 'set-report', withFacts: true } as const
    const { facts, votesInMap, limits } = await askJson<SetReport>(store, id, request, timeoutMs)
    return { ...facts, votesInMap, quotaBytes: facts && limits?.quotaBytes }
  } catch (error) {
    // A host refuses all requests in this way until it has decided how to start.
    if (!isQuorateError(error, 'NOT_LEADER')) return undefined
    const cause = id === store.host.id ? healthFacts(store.host).notStarted : undefined
    return { notStarted: cause ?? error.message, votesInMap: false }
  }
}
