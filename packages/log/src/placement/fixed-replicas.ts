// Reconciles this host's replicas with the catalog, and balances their leaders. Only for fixed placement.
import { createStoreReplica } from '@quorate/cluster/internal'
import type { Replica } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { Topic } from '../log.ts'
import type { HostContext } from '../replica/context.ts'
import { Partition } from '../replica/partition.ts'
import { settleAll } from '../tasks.ts'
import { pack } from '../wire/message.ts'
import type { Address } from '../wire/requests.ts'
import { ATTEMPT_MS, keyOf } from '../wire/requests.ts'
import type { Catalog, CatalogCommand } from '../stored-formats/catalog.ts'
import { CATALOG_IDS_END } from '../stored-formats/catalog.ts'
import { dropPartitions } from './directory.ts'
import { preferLeader, promoteLearners } from './fixed-groups.ts'

const REGISTER_RETRY_MS = 100

export interface FixedContext extends HostContext {
  /** The random id of the directory. */
  readonly disk: string
  readonly catalog: Catalog
  readonly catalogReplica: Replica
}

export class FixedReplicas {
  readonly #context: FixedContext
  readonly #running = new Map<string, Partition>()
  /** Why replicas could not be opened. */
  readonly #failures = new Map<string, unknown>()
  readonly #closing = new AbortController()
  readonly #reconciling: Promise<void>

  constructor(context: FixedContext) {
    this.#context = context
    this.#reconciling = this.#reconcileLoop()
  }

  find(address: Address): Partition | undefined {
    return this.#running.get(keyOf(address))
  }

  failureOf(address: Address): unknown {
    return this.#failures.get(keyOf(address))
  }

  locals(): readonly Partition[] {
    return [...this.#running.values()]
  }

  /** Closes a replica that the cluster has adopted. The catalog is sealed by then, so no further replica is started. */
  async release(address: Address): Promise<void> {
    this.#closing.abort()
    await this.#reconciling
    await this.#stop(keyOf(address))
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#reconciling
    await settleAll(this.locals().map((partition) => partition.close()))
  }

  get #isOpen(): boolean {
    const { host, catalog } = this.#context
    return !this.#closing.signal.aborted && host.status === 'open' && !catalog.isSealed
  }

  /** Waits until the catalog is current and lists this disk. A stale catalog could recreate the groups of a deleted topic. */
  async #register(): Promise<number> {
    const { host, catalog, catalogReplica, disk } = this.#context
    const call = { signal: this.#closing.signal, timeoutMs: ATTEMPT_MS }
    while (this.#isOpen) {
      try {
        await catalogReplica.readBarrier('quorum', call)
        const known = catalog.hosts.get(host.id)
        if (known?.disk === disk) return known.foundsFrom
        const command: CatalogCommand = { op: 'register', host: host.id, disk }
        await catalogReplica.propose(pack(command), { ...call, forward: true })
      } catch (error) {
        host.logger.debug({ error }, 'the log waits for a majority of its hosts')
        await sleep(host.clock, REGISTER_RETRY_MS, call.signal)
      }
    }
    return Infinity
  }

  async #reconcileLoop(): Promise<void> {
    const { host, catalog, maintenanceMs } = this.#context
    const bootstrapFromId = await this.#register()
    while (this.#isOpen) {
      const { changes } = catalog
      await this.#dropDeleted().catch((error: unknown) =>
        host.logger.warn({ error }, 'a deleted topic could not be removed'),
      )
      for (const topic of catalog.topics.values()) {
        const bootstraps = topic.id >= bootstrapFromId
        await Promise.all(
          topic.hosts.map((_, partition) => this.#ensureReplica(topic, partition, bootstraps)),
        )
      }
      await this.#adjustGroups()
      if (catalog.changes === changes)
        await catalog.changed.wait(host.clock, maintenanceMs, this.#closing.signal)
    }
  }

  async #adjustGroups(): Promise<void> {
    const { catalog, catalogReplica, host } = this.#context
    const { signal } = this.#closing
    const adjust = async (replica: Replica, preferred?: string): Promise<void> => {
      if (!this.#isOpen) return
      try {
        await promoteLearners(replica, host.logger, signal)
        if (preferred !== undefined && host.reachable(preferred))
          await preferLeader(replica, preferred, signal)
      } catch (error) {
        host.logger.debug(
          { group: replica.group, error },
          'a promotion or leadership transfer will be retried',
        )
      }
    }
    await Promise.all([
      adjust(catalogReplica),
      // The catalog assigns first hosts round-robin.
      ...this.locals().map(({ replica, address }) =>
        adjust(replica, catalog.topics.get(address.topic)?.hosts[address.partition]?.[0]),
      ),
    ])
  }

  async #dropDeleted(): Promise<void> {
    const { catalog } = this.#context
    const isDeleted = (topic: number): boolean =>
      this.#isOpen && topic < CATALOG_IDS_END && !catalog.topics.has(topic)
    await dropPartitions(this.#context, isDeleted, (key) => this.#stop(key))
  }

  async #stop(key: string): Promise<void> {
    const partition = this.#running.get(key)
    this.#running.delete(key)
    this.#failures.delete(key)
    await partition?.close()
  }

  /** Starts a local replica. A failed replica is restarted only if the cause was a full disk. */
  async #ensureReplica(topic: Topic, partition: number, bootstraps: boolean): Promise<void> {
    const { host, consensus, name } = this.#context
    const voters = topic.hosts[partition] ?? []
    if (!this.#isOpen || !voters.includes(host.id)) return
    const address = { topic: topic.id, partition }
    const key = keyOf(address)
    const group = `${name}-${key}`
    try {
      if (
        isQuorateError(this.#failures.get(key) ?? this.#running.get(key)?.machine.error, 'NO_SPACE')
      )
        await this.#stop(key)
      if (this.#running.has(key) || this.#failures.has(key)) return
      const members = bootstraps ? { voters } : undefined
      const opened = await Partition.open(this.#context, address, topic, (options) =>
        createStoreReplica(host, { ...options, group, consensus, members, isNew: bootstraps }),
      )
      this.#running.set(key, opened)
    } catch (error) {
      this.#failures.set(key, error)
      host.logger.error(
        { topic: topic.name, partition, group, error },
        'a partition could not be started',
      )
    }
  }
}
