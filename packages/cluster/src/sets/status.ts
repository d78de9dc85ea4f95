// Builds the status of sets and services from the shard map and the reports of the hosts that respond.
import { compareIds } from '@quorate/core'
import type { CallOptions, ConsensusFactory, NodeId, Replica, ShardId } from '@quorate/core'
import { finishesWithin } from '@quorate/core/internal'
import type { HostProgress } from '@quorate/runtime'
import type { ClusterStatus, ServiceHealth, ServiceStatus, SetStatus } from '../api/status.ts'
import { askJson } from '../hosts/placed-store.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { withMapHosts } from '../map/map-group.ts'
import { holdersOf } from '../map/shards.ts'
import { leaderZoneOf } from '../plan/leader-zone.ts'
import { zoneStatus } from '../plan/zone-status.ts'
import type { HostZones } from '../plan/zones.ts'
import type { ConsensusReport, KindRequest } from '../protocol/admin.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { consensusProgress } from './consensus-progress.ts'
import type { HostFacts } from './host-status.ts'
import type { LocalSets } from './local-sets.ts'
import { operationsOf } from './operations.ts'
import { shownSets } from './resharded-sets.ts'
import type { ShownSet } from './resharded-sets.ts'
import type { QuotaReport } from './store-quota.ts'
import { isStoreSet } from './store-report.ts'
import type { StoreReport } from './store-report.ts'
import { withStoreStatus } from './store-status.ts'

/** How long the status waits for a host. */
export const REPORT_TIMEOUT_MS = 1_000
const SERVICE_TIMEOUT_MS = 2_000

/** What one host runs. */
export interface SetReport extends QuotaReport, Pick<ClusterStatus, 'operations'> {
  /** Its kinds and services. */
  readonly kinds: readonly string[]
  readonly votesInMap: boolean
  /** Its replicas that vote. */
  readonly voters: readonly ShardId[]
  /** The custom stores that it runs. */
  readonly stores?: readonly StoreReport[] | undefined
  /** Its option `leaderZone`. */
  readonly leaderZone?: string | undefined
  readonly consensus?: ConsensusReport | undefined
  /** Present if requested. */
  readonly facts?: HostFacts | undefined
}

interface IndexedReport extends Omit<SetReport, 'voters' | 'leads'> {
  readonly voters: ReadonlySet<ShardId>
  readonly leads: ReadonlyMap<ShardId, number>
}

/** The report of this host. The votes of a stalled host do not count. */
export function setReport(
  sets: LocalSets,
  votesInMap: boolean,
  progress: HostProgress | undefined,
): SetReport {
  const hasStalled = (replica?: Replica): boolean =>
    progress?.verdict === 'stalled' &&
    (progress.group === undefined || progress.group === replica?.group)
  const voters = [...sets.open.keys()].filter(
    (shard) => !hasStalled(sets.running(shard)?.replica) && isVoting(sets.running(shard)?.replica),
  )
  const leads = sets.led().map((shard) => [shard, sets.running(shard)?.bytes?.() ?? 0] as const)
  const kinds = [...sets.kinds.keys(), ...sets.services.keys()]
  const stores = [...sets.stores].map((store) => store.report())
  return {
    kinds,
    votesInMap: votesInMap && progress?.verdict !== 'stalled',
    voters,
    leads,
    stores,
    limits: sets.quota.limits,
    disk: sets.quota.disk.report(),
  }
}

/** Whether a replica works and its vote counts. */
export function isVoting(replica: Replica | undefined): boolean {
  if (replica?.status !== 'open') return false
  const { membership, isJoining } = replica.consensus()
  return membership.voters.includes(replica.id) && isJoining !== true
}

/**
 * Sends a request to the first host that runs a kind or service; resolves with `undefined` if no reachable host does.
 *
 * @throws QuorateError the last error, if no host has succeeded
 */
export async function askKind<T>(
  store: PlacedStore,
  map: ShardMap,
  request: KindRequest,
  timeoutMs: number,
): Promise<T | undefined> {
  const { host } = store
  const untilMs = host.clock.now() + timeoutMs
  const recorded = map.kinds?.find(({ name }) => name === request.name)?.hosts ?? []
  let failure: Error | undefined
  for (const id of new Set([host.id, ...recorded.map((each) => each.id)])) {
    if (!host.reachable(id)) continue
    try {
      const answer = await askJson<T | null>(
        store,
        id,
        request,
        Math.max(1, untilMs - host.clock.now()),
      )
      if (answer !== null) return answer
    } catch (error) {
      failure = error as Error
      if (host.clock.now() >= untilMs) break
    }
  }
  if (failure !== undefined) throw failure
  return undefined
}

/** The cause and remedy if {@link askKind} finds no host. */
export function runsNowhere(name: string): string {
  return `no reachable host runs "${name}": enable it, or give up its data with "quorate members forget ${name}" (admin.forget)`
}

/** Asks all hosts for the status of sets and services. */
export async function clusterStatus(
  store: PlacedStore,
  local: LocalSets,
  map: ShardMap,
  {
    zones,
    consensus,
  }: { readonly zones?: HostZones | undefined; readonly consensus: ConsensusFactory },
  { timeoutMs = Infinity }: CallOptions,
): Promise<ClusterStatus> {
  const recorded = (map.kinds ?? []).flatMap(({ name, isService }) => (isService ? name : []))
  const names = [...new Set([...recorded, ...local.services.keys()])]
  const [reports, ...services] = await Promise.all([
    readReports(store, map, Math.min(timeoutMs, REPORT_TIMEOUT_MS)),
    ...names.map((name) =>
      serviceStatus(store, map, name, Math.min(0.75 * timeoutMs, SERVICE_TIMEOUT_MS)),
    ),
  ])
  const replicas = map.replicationFactor ?? store.partitioner.replicas
  const sets = shownSets(map).map((shown) => {
    const { set, resharded } = shown
    const status = { ...statusOfSet(shown, set.replicas ?? replicas, reports), ...resharded }
    if (!isStoreSet(set)) return status
    return withStoreStatus(status, set, reports, map.users !== undefined, shown)
  })
  const failuresTolerated = Math.min(
    votesToSpare(map.map?.hosts ?? [], (id) => reports.get(id)?.votesInMap === true),
    ...sets.map((set) => set.failuresTolerated),
    ...services.map(({ health }) =>
      health?.unavailable ? -1 : (health?.failuresTolerated ?? Infinity),
    ),
  )
  const leaderZone = leaderZoneOf(map, zones, reports)
  const progress = consensusProgress(map, consensus, reports)
  return {
    sets,
    services,
    failuresTolerated,
    ...operationsOf(reports.values()),
    ...zoneStatus(map),
    ...(leaderZone && { leaderZone }),
    ...(progress && { consensus: progress }),
  }
}

async function readReports(
  store: PlacedStore,
  map: ShardMap,
  timeoutMs: number,
): Promise<ReadonlyMap<NodeId, IndexedReport>> {
  const reports = new Map<NodeId, IndexedReport>()
  await Promise.all(
    withMapHosts(map).map(async (id) => {
      const report = await askJson<SetReport>(store, id, { op: 'set-report' }, timeoutMs).catch(
        () => undefined,
      )
      if (report)
        reports.set(id, { ...report, voters: new Set(report.voters), leads: new Map(report.leads) })
    }),
  )
  return reports
}

async function serviceStatus(
  store: PlacedStore,
  map: ShardMap,
  name: string,
  timeoutMs: number,
): Promise<ServiceStatus> {
  const status = askKind<ServiceHealth>(store, map, { op: 'kind-status', name }, timeoutMs).then(
    (health) => (health ? { name, health } : { name, error: runsNowhere(name) }),
    (error: unknown) => ({ name, error: (error as Error).message }),
  )
  // A service on this host may ignore its timeout.
  const isInTime = await finishesWithin(
    store.host.clock,
    status.then(() => {}),
    timeoutMs,
  )
  return isInTime ? status : { name, error: `no response within ${timeoutMs} ms` }
}

function statusOfSet(
  { set, shards: numbered }: ShownSet,
  replicas: number,
  reports: ReadonlyMap<NodeId, IndexedReport>,
): SetStatus {
  const shards = numbered.map(([shard, held]) => {
    const votes = (id: NodeId): boolean => reports.get(id)?.voters.has(shard) === true
    const holders = holdersOf(held)
    // The group changes its voters before the map records that.
    const hasMoved = holders.some((id) => votes(id) && !held.voters.includes(id))
    const voters = (hasMoved ? held.move?.to : undefined) ?? held.voters
    const leader = holders.find((id) => reports.get(id)?.leads.has(shard))
    const bytes = reports.get(leader ?? '')?.leads.get(shard) ?? 0
    return {
      holders,
      leader,
      bytes,
      voting: voters.filter(votes).length,
      spare: votesToSpare(voters, votes),
    }
  })
  const hosts = tally(shards.flatMap(({ holders }) => holders))
  return {
    kind: set.kind,
    name: set.name,
    shards: shards.length,
    replicas,
    bytes: shards.reduce((sum, { bytes }) => sum + bytes, 0),
    underReplicated: shards.flatMap(({ voting }, shard) => (voting < replicas ? shard : [])),
    unavailable: shards.flatMap(({ leader, spare }, shard) =>
      leader === undefined || spare < 0 ? shard : [],
    ),
    failuresTolerated: Math.min(...shards.map(({ spare }) => spare)),
    hosts,
    leaders: tally(shards.flatMap(({ leader }) => leader ?? [])),
    notRunningOn: Object.keys(hosts).filter(
      (id) => reports.get(id)?.kinds.includes(set.kind) === false,
    ),
  }
}

/** The available voters beyond a majority; -1 without a majority. */
function votesToSpare(voters: readonly NodeId[], votes: (id: NodeId) => boolean): number {
  return Math.max(-1, voters.filter(votes).length - Math.floor(voters.length / 2) - 1)
}

function tally(ids: readonly NodeId[]): Readonly<Record<NodeId, number>> {
  const counts = new Map<NodeId, number>()
  for (const id of ids.toSorted(compareIds)) counts.set(id, (counts.get(id) ?? 0) + 1)
  return Object.fromEntries(counts)
}
