// The one record that describes a blob store: its format, id, replication factor and the hosts that run it.
// The cluster's host states, zones and replication factor are applied on top of the record.
import type { ClusterView } from '@quorate/cluster'
import type { NodeId } from '@quorate/core'
import { QuorateError, compareIds } from '@quorate/core'
import type { Settings } from '../options.ts'
import type { BlobHost } from './layout.ts'
import { Layout } from './layout.ts'
import { Table } from './table.ts'

const FORMAT = 1
const KEY = 'store'

interface StoreRecord {
  readonly format: number
  readonly id: string
  readonly replicas: number
  /** Whether the cluster's replication factor applies instead of `replicas`. Absent until a host with a cluster decides. */
  readonly followsCluster?: boolean | undefined
  readonly hosts: readonly BlobHost[]
}

/** This host's view of the record. */
export class Registry {
  readonly #settings: Settings
  readonly #table: Table<StoreRecord>
  #id: string | undefined
  #record: StoreRecord = { format: FORMAT, id: '', replicas: 1, hosts: [] }
  #cached: { readonly key: string; readonly layout: Layout } | undefined

  constructor(settings: Settings) {
    this.#settings = settings
    this.#table = new Table(
      settings,
      '',
      ({ format = 0, replicas = 0, hosts }) =>
        format > FORMAT || (replicas >= 1 && Array.isArray(hosts)),
    )
  }

  /** From the record as of the last `refresh`, and this host's current view of the cluster. */
  get layout(): Layout {
    const view = this.#settings.cluster?.view()
    const hosts = this.#record.hosts.map((host) => inCluster(host, view))
    const replicas = factorOf(this.#record, view)
    const key = JSON.stringify([hosts, replicas])
    if (this.#cached?.key !== key) this.#cached = { key, layout: new Layout(hosts, replicas) }
    return this.#cached.layout
  }

  /** Changes whenever blocks may have to move, or replicas have become reachable or unreachable. */
  get topology(): string {
    const { cluster, host } = this.#settings
    const { hosts, replicas } = this.layout
    const view = cluster?.view()
    const members = view?.hosts.map(({ id, isDead, state }) => [id, isDead, state])
    return JSON.stringify([
      replicas,
      members,
      view?.paused,
      hosts.map(({ id, zone, zones, weight }) => [id, zone ?? zones, weight, host.reachable(id)]),
    ])
  }

  get acceptsBlocks(): boolean {
    const { cluster, host, weight } = this.#settings
    if (cluster === undefined) return weight > 0
    return this.layout.hosts.some((entry) => entry.id === host.id && entry.weight > 0)
  }

  /**
   * Registers this host and returns the id of the store.
   *
   * @param knownId - the id in this host's directory; only a host without one may create the store, as `newId`
   */
  async join(knownId: string | undefined, newId: string, signal: AbortSignal): Promise<string> {
    const { cluster, replicas, replicasMin = 1 } = this.#settings
    // An unconfirmed view may have a lower replication factor, under which replicas would look surplus.
    const view =
      cluster?.view().isConfirmed === true ? cluster.view() : await this.#readView(signal)
    this.#id = knownId
    const joined = await this.#table.update(KEY, signal, (found) => {
      const record = this.#check(
        found ?? { format: FORMAT, id: newId, replicas: replicas ?? 3, hosts: [] },
      )
      const factor = Math.max(record.replicas, replicas ?? 1)
      // A stored record without `followsCluster` follows the cluster only if that does not change its factor.
      const followsCluster =
        view === undefined
          ? record.followsCluster
          : replicas === undefined &&
            (record.followsCluster ?? (found === undefined || factor === view.replicas))
      if (replicasMin > Math.max(factor, followsCluster ? (view?.replicas ?? 0) : 0)) {
        throw new QuorateError(
          'INVALID_OPTIONS',
          `replicasMin must not exceed replicas, which is ${factor}`,
        )
      }
      return { ...record, replicas: factor, followsCluster, hosts: this.#withSelf(record, view) }
    })
    this.#id = joined.id
    this.#record = joined
    return joined.id
  }

  async refresh(signal: AbortSignal): Promise<Layout> {
    this.#record = this.#check(await this.#table.get(KEY, signal))
    return this.layout
  }

  /** Like `refresh`, and records which hosts have joined or left the cluster. */
  async followCluster(signal: AbortSignal): Promise<Layout> {
    const { cluster, host } = this.#settings
    const follow = (record: StoreRecord, view: ClusterView | undefined): StoreRecord => {
      if (view === undefined) return record
      const members = new Set(view.hosts.map(({ id }) => id))
      const hosts = (members.has(host.id) ? this.#withSelf(record, view) : record.hosts)
        .filter(({ id, isMember }) => members.has(id) || isMember !== true)
        .map((entry): BlobHost => (members.has(entry.id) ? { ...entry, isMember: true } : entry))
      return { ...record, hosts }
    }
    await this.refresh(signal)
    if (JSON.stringify(follow(this.#record, cluster?.view())) !== JSON.stringify(this.#record)) {
      // The view is read after the record, so a member that it lacks has left and is not about to join.
      this.#record = await this.#table.update(KEY, signal, async (found) =>
        follow(this.#check(found), await this.#readView(signal)),
      )
    }
    return this.layout
  }

  async remove(host: NodeId, signal: AbortSignal): Promise<boolean> {
    let existed = false
    await this.#table.update(KEY, signal, (found) => {
      const record = this.#check(found)
      existed = record.hosts.some(({ id }) => id === host)
      return { ...record, hosts: record.hosts.filter(({ id }) => id !== host) }
    })
    return existed
  }

  #withSelf({ hosts }: StoreRecord, view: ClusterView | undefined): readonly BlobHost[] {
    const { host, zone, weight, replicasMin } = this.#settings
    const isMember = view?.hosts.some(({ id }) => id === host.id) || undefined
    const own: BlobHost = { id: host.id, zone, weight, replicasMin, isMember }
    return [...hosts.filter(({ id }) => id !== host.id), own].sort((a, b) => compareIds(a.id, b.id))
  }

  async #readView(signal: AbortSignal): Promise<ClusterView | undefined> {
    return this.#settings.cluster?.refresh({ signal, timeoutMs: this.#settings.stepTimeoutMs })
  }

  #check(record: StoreRecord | undefined): StoreRecord {
    const { name, directory } = this.#settings
    if (record !== undefined && record.format !== FORMAT) {
      throw new QuorateError(
        'STORAGE_VERSION_MISMATCH',
        `blob store "${name}" has format ${record.format}; upgrade @quorate/blobs`,
      )
    }
    if (record === undefined || record.id !== (this.#id ?? record.id)) {
      throw new QuorateError(
        'CLUSTER_MISMATCH',
        `kv does not have the metadata of ${directory} under blobs/${name}/; restore it, or use an empty directory`,
      )
    }
    return record
  }
}

/** A host that has never been in the shard map keeps its own options. */
function inCluster(host: BlobHost, view: ClusterView | undefined): BlobHost {
  if (view === undefined) return host
  const member = view.hosts.find(({ id }) => id === host.id)
  const isLeaving = member === undefined ? host.isMember : member.state === 'draining'
  const isCordoned = member?.state === 'cordoned'
  return { ...host, weight: isLeaving ? 0 : host.weight, zones: member?.zones, isCordoned }
}

/** A cluster with fewer hosts than its factor keeps a replica on each, also on those that have yet to open their blob store. */
function factorOf(
  { followsCluster, hosts, replicas }: StoreRecord,
  view: ClusterView | undefined,
): number {
  if (view === undefined || followsCluster !== true) return replicas
  const expected = view.hosts.filter(
    ({ id, state }) => state === 'active' || hosts.some((host) => host.id === id),
  )
  const required = hosts.map(({ replicasMin = 1 }) => replicasMin)
  return Math.max(1, ...required, Math.min(view.replicas, expected.length))
}
