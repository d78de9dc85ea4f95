// Hosts on simulated time that can be stopped, wiped and restarted with unchanged options.
import { createRandom, noMetrics, silentLogger } from '../../../../packages/core/src/index.ts'
import type { HostStorage } from '../../../../packages/core/src/index.ts'
import { raft } from '../../../../packages/raft/src/index.ts'
import { hashRing } from '../../../../packages/ring/src/index.ts'
import type { Host } from '../../../../packages/runtime/src/index.ts'
import { memoryDisk, memoryStorage } from '../../../../packages/storage-memory/src/index.ts'
import type { MemoryDisk } from '../../../../packages/storage-memory/src/index.ts'
import { createKv } from '../../../../packages/kv/src/index.ts'
import type { HostedKv, KvOptions } from '../../../../packages/kv/src/index.ts'
import { pass } from '../time/outcome.ts'
import { StillHosts } from './still-hosts.ts'

const KEYS = Array.from({ length: 12 }, (_, at) => `key/${at}`)

/** The option `partitioner` for hosts that are named by one letter each. */
export function placed(members: string, replicas = 3, shards = 2): Pick<KvOptions, 'partitioner'> {
  return { partitioner: hashRing({ members: members.split(''), replicas, shards }) }
}

/** Hosts that are named by one letter each. */
export class Fleet extends StillHosts {
  readonly disks = new Map<string, MemoryDisk>()
  /** Hosts that store no host record, so that their next start finds data without one. */
  readonly unrecorded = new Set<string>()
  /** Warnings and errors of all hosts. */
  readonly lines: string[] = []
  readonly #stores = new Map<string, HostedKv>()
  readonly #diskIds = new Map<MemoryDisk, string>()
  readonly #writes = new Map<MemoryDisk, ((storage: HostStorage) => Promise<void>)[]>()
  readonly #options: Partial<KvOptions>
  #starts = 0

  constructor(options: Partial<KvOptions>) {
    super()
    this.#options = options
  }

  kv(id: string): HostedKv {
    return this.#stores.get(id) as HostedKv
  }

  /** Starts hosts one after another. */
  async start(ids: string, own: Partial<KvOptions> = {}): Promise<void> {
    const consensus = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 100 })
    for (const id of ids) {
      const host = await this.#open(id)
      const options = { host, consensus, ...placed('abc'), ...this.#options, ...own }
      try {
        this.#stores.set(id, await this.run(createKv(options)))
      } catch (error) {
        await this.stop(id)
        throw error
      }
    }
  }

  async stop(ids: string): Promise<void> {
    for (const id of ids) {
      const closed = [this.hosts.get(id)?.close(), this.#stores.get(id)?.close()]
      await this.run(Promise.allSettled(closed.map((each) => Promise.resolve(each))))
    }
  }

  async wipe(ids: string): Promise<void> {
    await this.stop(ids)
    for (const id of ids) this.disks.delete(id)
  }

  /** Copies the logs of a host that has no snapshots. The result puts the copy in its place, once the host has stopped. */
  snapshot(id: string): () => Promise<void> {
    const disk = this.disks.get(id) as MemoryDisk
    const writes = [...(this.#writes.get(disk) ?? [])]
    return async () => {
      const copy = memoryDisk()
      const storage = this.#storage(copy)
      const context = { clock: this.clock, logger: silentLogger, metrics: noMetrics }
      await this.run(storage.open({ cluster: 'quorate', host: id, ...context }))
      for (const write of writes) await this.run(write(storage))
      await this.run(storage.close())
      this.#diskIds.set(copy, this.#diskIds.get(disk) as string)
      this.disks.set(id, copy)
    }
  }

  pass(ms: number): Promise<void> {
    return pass(this.clock, ms, 25)
  }

  decided(id: string): Promise<string> {
    return this.run(this.kv(id).identity.decided)
  }

  async write(id: string, value: string): Promise<void> {
    await this.run(Promise.all(KEYS.map((key) => this.kv(id).put(key, value))))
  }

  /** The distinct outcomes of reading every key: values, `absent` or error codes. */
  async read(id: string): Promise<string> {
    const reads = KEYS.map((key) =>
      this.kv(id)
        .get(key, { timeoutMs: 4_000 })
        .then(
          (entry) => entry?.text() ?? 'absent',
          (error: { code: string }) => error.code,
        ),
    )
    return [...new Set(await this.run(Promise.all(reads)))].join()
  }

  #storage(disk: MemoryDisk): HostStorage {
    const storage = memoryStorage({ disk })
    const writes = this.#writes.get(disk) ?? []
    this.#writes.set(disk, writes)
    const openGroup = storage.group.bind(storage)
    storage.group = (...args) => {
      const log = openGroup(...args)
      const write = log.write.bind(log)
      log.write = (batch) => {
        writes.push(async (other) => {
          const copy = other.group(...args)
          await copy.load()
          await copy.write({ ...batch, seq: 1 })
          await copy.close()
        })
        return write(batch)
      }
      return log
    }
    return storage
  }

  async #open(id: string): Promise<Host> {
    const epoch = ++this.#starts
    const disk = this.disks.get(id) ?? memoryDisk()
    const store = this.#diskIds.get(disk) ?? `${id}${epoch}`
    this.disks.set(id, disk)
    this.#diskIds.set(disk, store)
    const log = (_: unknown, message: string): void => void this.lines.push(`${id}: ${message}`)
    const host = await this.run(
      this.createHost({
        id,
        clock: this.clock,
        random: createRandom(epoch),
        // With an identity, as on files, the transport checks disks too.
        storage: Object.assign(this.#storage(disk), { identity: () => ({ store, epoch }) }),
        transport: this.network.transport(),
        logger: { ...silentLogger, warn: log, error: log },
        drainTimeoutMs: 0,
      }),
    )
    if (this.unrecorded.has(id)) {
      const guard = host.guard.bind(host)
      host.guard = (given) => Object.assign(guard(given), { write: () => Promise.resolve() })
    }
    this.hosts.set(id, host)
    return host
  }
}
