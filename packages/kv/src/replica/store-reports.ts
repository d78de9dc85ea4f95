// Describes a store to clients and peers: this host's report, the cluster status, and the shard map.
import {
  healthFacts,
  localOmittedGroups,
  placementStatus,
  zoneStatus,
} from '@quorate/cluster/internal'
import type { Administration, ClusterTime, PlacedStore } from '@quorate/cluster/internal'
import type { CallOptions, NodeId, ShardId } from '@quorate/core'
import type { KvStatus } from '../kv.ts'
import type { KvReply, KvRequest } from '../protocol/wire.ts'
import type { ClusterMap, RouteTable } from '../routing/routes.ts'
import { ClientAddresses } from './client-addresses.ts'
import type { Quota } from './quota.ts'
import { decodeReport, replicaReport, statusOf } from './report.ts'
import type { HostReport } from './report.ts'
import type { ShardReplica } from './shard-replica.ts'

const REPORT_TIMEOUT_MS = 1_000

/** The sources of reports. */
export interface StoreReportsContext {
  readonly store: Pick<PlacedStore, 'host' | 'name' | 'suspects' | 'group' | 'features'> & {
    ask(to: NodeId, request: KvRequest): Promise<KvReply>
    readonly hasNeverJoined?: ((host: NodeId) => boolean) | undefined
    readonly hosts: readonly NodeId[]
    readonly routes: RouteTable
    readonly quota: Quota
    readonly services: ReadonlyMap<string, string>
    readonly certificateExpiresMs?: number | undefined
    readonly replicationFactor: number
  }
  readonly shards: ReadonlyMap<ShardId, ShardReplica>
  readonly administration: Administration
  readonly time: ClusterTime
  readonly onDisk: boolean
  /** See `KvStatus.restoring`. */
  restoring(): string | undefined
}

/** The reports of one host. */
export class StoreReports {
  readonly addresses: ClientAddresses
  readonly #context: StoreReportsContext
  readonly #store: StoreReportsContext['store']

  constructor(context: StoreReportsContext) {
    this.#context = context
    this.#store = context.store
    this.addresses = new ClientAddresses(
      context.store.host.id,
      async (host) => (await this.reportOf(host, REPORT_TIMEOUT_MS))?.address,
    )
  }

  /** The state of this host's replicas. */
  report(): HostReport {
    const replicas = [...this.#context.shards]
      .sort(([a], [b]) => a - b)
      .map(([shard, served]) => replicaReport(this.#store.host.id, shard, served))
    const clockOffsetMs = this.#context.time.deviationMs
    const address = this.addresses.known.get(this.#store.host.id)
    const services =
      this.#store.services.size === 0 ? undefined : Object.fromEntries(this.#store.services)
    const { notStarted, spaceLow, progress } = healthFacts(this.#store.host)
    const votesInMap = progress?.verdict !== 'stalled' && this.#context.administration.votesInMap
    const omitted = localOmittedGroups(this.#store.host)
    const quotaBytes = this.#store.quota.bytes === Infinity ? undefined : this.#store.quota.bytes
    return {
      host: this.#store.host.id,
      votesInMap,
      notStarted: replicas.length === 0 ? notStarted : undefined,
      jobs: this.#context.administration.jobReport?.(),
      address,
      quotaBytes,
      stores: this.#store.quota.stores?.usage(),
      omittedGroups: omitted.length > 0 ? omitted : undefined,
      onDisk: this.#context.onDisk || undefined,
      services,
      replicas,
      clockOffsetMs,
      spaceLow,
      certificateExpiresMs: this.#store.certificateExpiresMs,
      progress,
    }
  }

  /** The shards that this host leads. Every waiting client asks for them, so this must stay cheap. */
  leads(): readonly ShardId[] {
    const led: ShardId[] = []
    for (const [shard, { replica }] of this.#context.shards)
      if (replica.consensus().leader === this.#store.host.id) led.push(shard)
    return led
  }

  /** The report of any host; `undefined` if it does not respond. */
  async reportOf(host: NodeId, timeoutMs: number): Promise<HostReport | undefined> {
    const reply = await this.#store.ask(host, { kind: 'report', timeoutMs })
    return reply.ok ? decodeReport(reply.body) : undefined
  }

  /** The status of the whole store, from all hosts that respond. */
  async status(options: CallOptions = {}): Promise<KvStatus> {
    const [reports, others] = await Promise.all([
      this.#reports(options),
      this.#context.administration.setStatus?.(options),
    ])
    const { placement } = this.#context.administration
    const own = this.#statusOf(reports)
    const byHost = new Map(reports.map((report) => [report.host, report.jobs]))
    const facts = { reports: byHost, shards: own.shards, services: others?.services }
    const leaderZone = this.#context.administration.leaderZone?.(byHost)
    const consensus = this.#context.administration.consensus?.(byHost)
    const restoring = this.#context.restoring()
    const keys = {
      ...own,
      ...(restoring !== undefined && { restoring }),
      ...(consensus && { consensus }),
      ...(leaderZone && { leaderZone }),
      ...(placement && placementStatus(placement, facts)),
    }
    if (others === undefined) return { ...keys, ...zoneStatus(placement) }
    const failuresTolerated = Math.min(keys.failuresTolerated ?? Infinity, others.failuresTolerated)
    return { ...keys, ...others, failuresTolerated }
  }

  /** The status without sets and services. */
  async keyStatus(options: CallOptions): Promise<KvStatus> {
    return this.#statusOf(await this.#reports(options))
  }

  async #reports(options: CallOptions): Promise<readonly HostReport[]> {
    const timeoutMs = Math.min(options.timeoutMs ?? REPORT_TIMEOUT_MS, REPORT_TIMEOUT_MS)
    const mapVoters = this.#context.administration.placement?.map?.hosts
    const reports = await Promise.all(
      [...new Set([...this.#store.hosts, ...(mapVoters ?? [])])].map(async (host) => {
        if (host === this.#store.host.id) return this.report()
        return this.reportOf(host, timeoutMs)
      }),
    )
    return reports.filter((report) => report !== undefined)
  }

  #statusOf(reports: readonly HostReport[]): KvStatus {
    return statusOf({
      name: this.#store.name,
      cluster: this.#store.host.cluster,
      mapVersion: this.#store.routes.version,
      hosts: this.#store.hosts,
      hasNeverJoined: this.#store.hasNeverJoined,
      suspects: this.#store.suspects(),
      reports,
      replicas: this.#store.replicationFactor,
      mapVoters: this.#context.administration.placement?.map?.hosts,
      versionOf: (host) => this.#store.features.versionOf(host),
      shards: this.#store.routes.serving,
      ranged: this.#store.routes.ranged,
      group: (shard) => this.#store.group(shard),
    })
  }

  /** This host's version of the map. */
  map(): ClusterMap {
    const { version, ranged, all, layouts } = this.#store.routes
    const shards = all.map(({ epoch, leader, members, range }) => ({
      epoch,
      leader,
      members,
      range,
    }))
    const map = { version, ranged, shards, addresses: this.addresses.known }
    return layouts === undefined ? map : { ...map, reshards: layouts.reshards }
  }

  /** The map after missing addresses have been fetched. */
  async completeMap(): Promise<ClusterMap> {
    await Promise.all([
      this.addresses.fetchMissing(this.#store.hosts),
      this.#context.administration.beforeMap(),
    ])
    return this.map()
  }
}
