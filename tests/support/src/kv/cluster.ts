// Three hosts in one process: raft over storage in memory and a network that can be cut, with
// stores, servers and clients on top, and hosts that can be killed and started again.
import type {
  HostStorage,
  Limits,
  Logger,
  Metrics,
  Transport,
} from '../../../../packages/core/src/index.ts'
import {
  createRandom,
  noMetrics,
  silentLogger,
  systemClock,
} from '../../../../packages/core/src/index.ts'
import { raft } from '../../../../packages/raft/src/index.ts'
import { planQuorumLoss } from '../../../../packages/raft/src/quorum-loss.ts'
import { hashRing } from '../../../../packages/ring/src/index.ts'
import { createHost } from '../../../../packages/runtime/src/index.ts'
import type { Host, ReplicaOptions } from '../../../../packages/runtime/src/index.ts'
import { memoryDisk, memoryStorage } from '../../../../packages/storage-memory/src/index.ts'
import type {
  MemoryDisk,
  MemoryStorageOptions,
} from '../../../../packages/storage-memory/src/index.ts'
import { memoryNetwork } from '../../../../packages/transport-memory/src/index.ts'
import type { MemoryNetwork } from '../../../../packages/transport-memory/src/index.ts'
import { connect, createKv, serveKv } from '../../../../packages/kv/src/index.ts'
import type { HostedKv, KvClient, KvOptions, KvServer } from '../../../../packages/kv/src/index.ts'
import { eventually } from '../time/eventually.ts'

type Fault = NonNullable<MemoryStorageOptions['fault']>

/** What a test may choose. */
export interface ClusterOptions {
  readonly hosts?: readonly string[]
  /** Hosts that the partitioner does not name; they are started later. */
  readonly spare?: readonly string[]
  readonly shards?: number
  readonly replicas?: number
  readonly seed?: number
  readonly limits?: Partial<Limits>
  readonly kv?: Partial<KvOptions>
  /** Options of one host, asked at each start. */
  readonly kvOf?: (host: string) => Partial<KvOptions>
  readonly logger?: Logger
  readonly metrics?: (host: string) => Metrics
  /** Receives the hosts' operations on replicas, in order. */
  readonly onReplica?: (host: string, event: string) => void
  /** Called once a host has handled another host's request, before it sends the response. */
  readonly onDone?: (host: string, request: Uint8Array) => void
  /** How far the date of a host's clock is off, in milliseconds; asked each time that it is read. */
  readonly wallOffsetMs?: (host: string) => number
  /** The monotonic clock of a host, given the real one; default that. */
  readonly monotonic?: (host: string, now: () => number) => number
  /** Whether a host's disk is nearly full; asked each time that it matters. */
  readonly spaceLow?: (host: string) => boolean
  /** Asked before each operation of a host's storage whether it fails. */
  readonly fault?: (host: string, operation: Parameters<Fault>[0]) => ReturnType<Fault>
}

/** One host with everything on it. */
export interface TestHost {
  readonly host: Host
  readonly kv: HostedKv
  readonly server: KvServer
}

/** A cluster of one process. */
export interface TestCluster extends AsyncDisposable {
  readonly network: MemoryNetwork
  readonly hosts: ReadonlyMap<string, TestHost>
  readonly ids: readonly string[]
  /** Hosts that run with `bootstrap: false`. An entry applies at once, in place of a restart. */
  readonly withoutBootstrap: Set<string>
  kv(id: string): HostedKv
  /** Crashes a host and keeps its disk. */
  kill(id: string): Promise<void>
  start(id: string, own?: Partial<KvOptions>): Promise<TestHost>
  /** The next start of a stopped host finds an empty disk. */
  replaceDisk(id: string): void
  /** Takes a group from the disk of a stopped host, as a repair does with what it cannot read. */
  loseGroup(id: string, group: string): Promise<void>
  /** Repairs the disk of a stopped host: these groups are dropped, and the storage says that some may be. */
  repair(id: string, dropped: RegExp): Promise<void>
  /** Makes the replica of a stopped host its whole group, as an operator does after the loss of a majority. */
  recover(id: string, group: string): Promise<void>
  /** The storage of a stopped host no longer reports a repair. */
  forgetRepair(id: string): void
  /** Makes all entries of a group unreadable on the disk of a stopped host. */
  damage(id: string, group: string): void
  client(addresses?: readonly string[], name?: string): Promise<KvClient>
  /** The host that leads a shard, once there is one that all running hosts agree on. */
  leader(shard: number): Promise<string>
  close(): Promise<void>
}

/** Starts a cluster. */
export async function testCluster(options: ClusterOptions = {}): Promise<TestCluster> {
  const cluster = new Cluster(options)
  await Promise.all(cluster.ids.map((id) => cluster.start(id)))
  return cluster
}

class Cluster implements TestCluster {
  readonly network = memoryNetwork()
  readonly hosts = new Map<string, TestHost>()
  readonly ids: readonly string[]
  readonly withoutBootstrap = new Set<string>()
  readonly #options: ClusterOptions
  readonly #disks = new Map<string, MemoryDisk>()
  readonly #storages = new Map<string, HostStorage>()
  readonly #repaired = new Set<MemoryDisk | undefined>()
  readonly #clients: KvClient[] = []
  #starts = 0

  constructor(options: ClusterOptions) {
    this.#options = options
    this.ids = options.hosts ?? ['a', 'b', 'c']
  }

  kv(id: string): HostedKv {
    const found = this.hosts.get(id)
    if (found === undefined) throw new Error(`host ${id} does not run`)
    return found.kv
  }

  replaceDisk(id: string): void {
    this.#disks.delete(id)
  }

  loseGroup(id: string, group: string): Promise<void> {
    return this.#drop(id, new RegExp(`^${group}$`))
  }

  repair(id: string, dropped: RegExp): Promise<void> {
    this.#repaired.add(this.#disks.get(id))
    return this.#drop(id, dropped)
  }

  forgetRepair(id: string): void {
    this.#repaired.delete(this.#disks.get(id))
  }

  damage(id: string, group: string): void {
    this.#disks.get(id)?.damage(group, { first: 1, last: Number.MAX_SAFE_INTEGER })
  }

  async recover(id: string, group: string): Promise<void> {
    const storage = await this.#opened(id)
    const log = storage.group(group, { name: 'raft', format: 1 })
    await log.write(planQuorumLoss(id, await log.load()).batch)
    await log.close()
    await storage.close()
  }

  async #opened(id: string): Promise<HostStorage> {
    const storage = memoryStorage({ disk: this.#disks.get(id) })
    const [clock, logger, metrics] = [systemClock(), silentLogger, noMetrics]
    await storage.open({ cluster: 'quorate', host: id, clock, logger, metrics })
    return storage
  }

  async #drop(id: string, dropped: RegExp): Promise<void> {
    const storage = await this.#opened(id)
    for (const group of storage.groups()) if (dropped.test(group.id)) await storage.drop(group.id)
    await storage.close()
  }

  async start(id: string, own: Partial<KvOptions> = {}): Promise<TestHost> {
    const { shards = 4, replicas = 3, seed = 1 } = this.#options
    let disk = this.#disks.get(id)
    if (disk === undefined) this.#disks.set(id, (disk = memoryDisk()))
    const clock = systemClock()
    const { wallOffsetMs = () => 0, monotonic = (_, now) => now() } = this.#options
    const storage = Object.defineProperties(
      memoryStorage({ disk, fault: (operation) => this.#options.fault?.(id, operation) }),
      {
        spaceLow: { get: () => this.#options.spaceLow?.(id) === true },
        mayLackGroups: { value: this.#repaired.has(disk) },
      },
    )
    this.#storages.set(id, storage)
    const { withoutBootstrap } = this
    const host = await createHost({
      id,
      get bootstrap() {
        return !withoutBootstrap.has(id)
      },
      clock: {
        ...clock,
        now: () => monotonic(id, clock.now),
        wallNow: () => clock.wallNow() + wallOffsetMs(id),
      },
      transport: this.network.transport() as Transport,
      storage,
      random: createRandom(seed).fork(`${id}/${this.#starts++}`),
      rejoin: own.rejoin,
      limits: this.#options.limits,
      logger: this.#options.logger,
      metrics: this.#options.metrics?.(id),
    })
    for (const other of [...this.ids, ...(this.#options.spare ?? [])]) {
      if (other !== id) host.setPeer(other, `memory:${other}`)
    }
    const kv = await createKv({
      host: this.#watched(id, host),
      consensus: raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25 }),
      partitioner: hashRing({ members: this.ids, shards, replicas }),
      ...this.#options.kv,
      ...this.#options.kvOf?.(id),
      ...own,
    }).catch(async (error: unknown) => {
      this.#cutPower(id)
      await host.close({ signal: AbortSignal.abort() }).catch(() => {})
      throw error
    })
    const listener = this.network.listener(`client:${id}`)
    const server = await serveKv({ kv, listener, advertise: `client:${id}` })
    const started = { host, kv, server }
    this.hosts.set(id, started)
    return started
  }

  #watched(id: string, host: Host): Host {
    const { onReplica, onDone } = this.#options
    if (onReplica === undefined && onDone === undefined) return host
    return new Proxy(host, {
      get(target, name) {
        if (name === 'serve' && onDone !== undefined) {
          return (...[service, handler]: Parameters<Host['serve']>) =>
            target.serve(service, async (request, from) => {
              const answer = await handler(request, from)
              onDone(id, request)
              return answer
            })
        }
        if (name === 'createReplica' && onReplica !== undefined) {
          return async (options: ReplicaOptions) => {
            onReplica(id, `${options.members === undefined ? 'join' : 'found'} ${options.group}`)
            const replica = await target.createReplica(options)
            replica.on('snapshot', ({ cause }) => onReplica(id, `${cause} ${options.group}`))
            return replica
          }
        }
        if (name === 'dropReplica' && onReplica !== undefined) {
          return (group: string) => {
            onReplica(id, `drop ${group}`)
            return target.dropReplica(group)
          }
        }
        const value: unknown = Reflect.get(target, name, target)
        return typeof value === 'function' ? (value.bind(target) as unknown) : value
      },
    })
  }

  async kill(id: string): Promise<void> {
    const { host, kv, server } = this.hosts.get(id) as TestHost
    this.hosts.delete(id)
    this.network.cut(id)
    this.#cutPower(id)
    await Promise.allSettled([server.close(), host.close({ signal: AbortSignal.abort() })])
    await kv.close().catch(() => {})
    this.network.heal(id)
  }

  /** Loses the pending writes. They are rejected first: after a crash they never settle, and closing the store waits for them. */
  #cutPower(id: string): void {
    void this.#storages.get(id)?.close({ signal: AbortSignal.abort() })
    this.#disks.get(id)?.crash()
  }

  async client(
    addresses: readonly string[] = this.ids.map((id) => `client:${id}`),
    name = 'kv',
  ): Promise<KvClient> {
    const client = await connect({ addresses, name, dialer: this.network.dialer() })
    this.#clients.push(client)
    return client
  }

  async leader(shard: number): Promise<string> {
    const agreed = await eventually(() => {
      const views = [...this.hosts.values()].flatMap(({ kv }) => {
        const replica = kv.replica(shard)
        return replica === undefined ? [] : [replica.consensus()]
      })
      const [first] = views
      return views.every(({ leader }) => leader === first?.leader) ? first?.leader : undefined
    })
    return agreed as string
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()))
    for (const { server, kv, host } of this.hosts.values()) {
      await server.close()
      await kv.close()
      await host.close()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.network.heal()
    await this.close()
  }
}
