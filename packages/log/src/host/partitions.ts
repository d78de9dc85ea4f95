// Keeps the replicas of a host in line with the catalog, and runs their maintenance.
import type { ConsensusFactory, Replica } from '@quorate/core'
import { isQuorateError, QuorateError } from '@quorate/core'
import type { Host, SnapshotPolicy } from '@quorate/runtime'
import type { Files } from '../disk/files.ts'
import { isAppend, PartitionMachine } from '../disk/partition-machine.ts'
import type { Topic } from '../log.ts'
import { sleep } from '../tasks.ts'
import { pack } from '../wire/message.ts'
import type { Address } from '../wire/requests.ts'
import { ATTEMPT_MS } from '../wire/requests.ts'
import type { Catalog, CatalogCommand } from './catalog.ts'
import { Partition } from './partition.ts'
import { promoteLearners } from './promote-learners.ts'

const REGISTER_RETRY_MS = 100

/** What the parts of a log share on one host. */
export interface HostContext {
  readonly host: Host
  readonly consensus: ConsensusFactory
  readonly name: string
  readonly files: Files
  /** Has one directory for each replica. */
  readonly directory: string
  /** The random id of that directory. */
  readonly disk: string
  readonly catalog: Catalog
  readonly catalogReplica: Replica
  readonly snapshots: SnapshotPolicy
  readonly maintenanceMs: number
}

/** Names the directory of a partition, and its group after the name of the log. */
function keyOf({ topic, partition }: Address): string {
  return `${topic}-${partition}`
}

export class Partitions {
  readonly #context: HostContext
  readonly #running = new Map<string, Partition>()
  /** Why replicas could not be opened. */
  readonly #failures = new Map<string, unknown>()
  readonly #closing = new AbortController()
  readonly #reconciling: Promise<void>
  readonly #maintaining: Promise<void>

  constructor(context: HostContext) {
    this.#context = context
    this.#reconciling = this.#reconcileAlways()
    this.#maintaining = this.#maintainAlways()
  }

  /** The working replica of a partition. */
  find(address: Address): Partition | undefined {
    const partition = this.#running.get(keyOf(address))
    return partition?.replica.status === 'open' ? partition : undefined
  }

  /** The error for a partition without a working replica here. */
  unavailable(address: Address): QuorateError {
    const key = keyOf(address)
    const cause = this.#failures.get(key) ?? this.#running.get(key)?.machine.error
    const why = cause instanceof Error ? `: ${cause.message}` : ''
    return new QuorateError(
      'UNAVAILABLE',
      `partition ${address.partition} is not running on host ${this.#context.host.id}${why}`,
    )
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#reconciling
    const closing = [...this.#running.values()].map((partition) => partition.close())
    await Promise.allSettled([...closing, this.#maintaining])
    await Promise.all(closing)
  }

  get #isOpen(): boolean {
    return !this.#closing.signal.aborted && this.#context.host.status === 'open'
  }

  /** Waits for a current catalog that knows this disk. A stale one could bring back the groups of a deleted topic. */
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

  async #reconcileAlways(): Promise<void> {
    const { host, catalog, maintenanceMs } = this.#context
    const foundsFrom = await this.#register()
    while (this.#isOpen) {
      const { changes } = catalog
      await this.#dropDeleted().catch((error: unknown) =>
        host.logger.warn({ error }, 'a deleted topic could not be removed'),
      )
      for (const topic of catalog.topics.values()) {
        const founds = topic.id >= foundsFrom
        await Promise.all(topic.hosts.map((_, partition) => this.#ensure(topic, partition, founds)))
      }
      await this.#promoteLearners()
      if (catalog.changes === changes)
        await catalog.changed.wait(host.clock, maintenanceMs, this.#closing.signal)
    }
  }

  async #promoteLearners(): Promise<void> {
    const { catalogReplica, host } = this.#context
    const replicas = [catalogReplica, ...[...this.#running.values()].map(({ replica }) => replica)]
    await Promise.all(
      replicas.map((replica) =>
        promoteLearners(replica, host.logger, this.#closing.signal).catch((error: unknown) =>
          host.logger.debug({ group: replica.group, error }, 'learner promotion will be retried'),
        ),
      ),
    )
  }

  /** A directory is created before its group and removed after it, so directories name all groups. */
  async #dropDeleted(): Promise<void> {
    const { host, catalog, files, directory, name } = this.#context
    for (const key of await files.list(directory)) {
      if (!/^\d+-\d+$/.test(key) || catalog.topics.has(Number.parseInt(key, 10)) || !this.#isOpen)
        continue
      await this.#stop(key)
      await host.dropReplica(`${name}-${key}`)
      await files.remove(`${directory}/${key}`)
    }
  }

  async #stop(key: string): Promise<void> {
    const partition = this.#running.get(key)
    this.#running.delete(key)
    this.#failures.delete(key)
    await partition?.close()
  }

  /** Starts a replica of this host. After a failure, only one that found the disk full is started again. */
  async #ensure(topic: Topic, partition: number, founds: boolean): Promise<void> {
    const { host, consensus, files, directory, name, snapshots } = this.#context
    const voters = topic.hosts[partition] ?? []
    if (!this.#isOpen || !voters.includes(host.id)) return
    const key = keyOf({ topic: topic.id, partition })
    const group = `${name}-${key}`
    let machine: PartitionMachine | undefined
    try {
      if (
        isQuorateError(this.#failures.get(key) ?? this.#running.get(key)?.machine.error, 'NO_SPACE')
      )
        await this.#stop(key)
      if (this.#running.has(key) || this.#failures.has(key)) return
      machine = await PartitionMachine.open(files, `${directory}/${key}`, topic)
      const members = founds ? { voters } : undefined
      const replica = await host.createReplica({
        group,
        consensus,
        stateMachine: machine,
        members,
        isNew: founds,
        snapshots,
        stateBytes: machine.recordBytes,
        mayGrow: isAppend,
      })
      this.#running.set(key, new Partition(host.clock, topic, replica, machine))
    } catch (error) {
      this.#failures.set(key, error)
      host.logger.error(
        { topic: topic.name, partition, group, error },
        'a partition could not be started',
      )
      await Promise.allSettled([machine?.close()])
    }
  }

  /** One partition at a time, which bounds the memory of compaction. */
  async #maintainAlways(): Promise<void> {
    const { host, catalog, maintenanceMs } = this.#context
    while (this.#isOpen) {
      for (const partition of this.#running.values()) {
        const { group } = partition.replica
        await partition
          .maintain(() => catalog.topics.get(partition.topic.id)?.retention ?? {})
          .catch((error: unknown) =>
            host.logger.warn({ group, error }, 'retention or compaction failed'),
          )
      }
      await sleep(host.clock, maintenanceMs, this.#closing.signal)
    }
  }
}
