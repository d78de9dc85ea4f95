// The one record that describes a blob store: its format, id, replication factor and hosts.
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
  readonly hosts: readonly BlobHost[]
}

/** This host's view of the record. */
export class Registry {
  /** As of the last `refresh`. */
  layout: Layout = new Layout([], 1)
  readonly #settings: Settings
  readonly #table: Table<StoreRecord>
  #id: string | undefined

  constructor(settings: Settings) {
    this.#settings = settings
    this.#table = new Table(
      settings,
      '',
      ({ format = 0, replicas = 0, hosts }) =>
        format > FORMAT || (replicas >= 1 && Array.isArray(hosts)),
    )
  }

  /**
   * Registers this host and returns the id of the store.
   *
   * @param knownId - the id in this host's directory; only a host without one may create the store, as `newId`
   */
  async join(knownId: string | undefined, newId: string, signal: AbortSignal): Promise<string> {
    const { host, zone, weight, replicas, replicasMin = 1 } = this.#settings
    this.#id = knownId
    const joined = await this.#table.update(KEY, signal, (found) => {
      const record = this.#check(
        found ?? { format: FORMAT, id: newId, replicas: replicas ?? 3, hosts: [] },
      )
      const factor = Math.max(record.replicas, replicas ?? 1)
      if (replicasMin > factor) {
        throw new QuorateError(
          'INVALID_OPTIONS',
          `replicasMin must not exceed replicas, which is ${factor}`,
        )
      }
      const hosts = [
        ...record.hosts.filter(({ id }) => id !== host.id),
        { id: host.id, zone, weight },
      ]
      return { ...record, replicas: factor, hosts: hosts.sort((a, b) => compareIds(a.id, b.id)) }
    })
    this.#id = joined.id
    this.layout = new Layout(joined.hosts, joined.replicas)
    return joined.id
  }

  async refresh(signal: AbortSignal): Promise<Layout> {
    const { hosts, replicas } = this.#check(await this.#table.get(KEY, signal))
    this.layout = new Layout(hosts, replicas)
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
