// A set whose hosts keep their disks across restarts, for tests of host identity and disk faults.
import { QuorateError, createRandom, silentLogger } from '@quorate/core'
import type { HostStorage } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import type { MemoryDisk } from '@quorate/storage-memory'
import { ManualSet } from './manual-set.ts'

/** Hosts that can be killed, wiped and opened again. The disk, clock and delay settings of `ManualHosts` do not apply. */
export class SetOnDisks extends ManualSet {
  /** Warnings and errors of all hosts. */
  readonly lines: string[] = []
  /** Hosts whose disk reports that it is nearly full. */
  readonly spaceLow = new Set<string>()
  /** Hosts whose disk refuses the writes of shards for lack of space. */
  readonly refusingShards = new Set<string>()
  /** While set, no host can write a snapshot. */
  failsSnapshots = false
  readonly #disks = new Map<string, { readonly disk: MemoryDisk; readonly store: string }>()
  readonly #storages = new Map<string, HostStorage>()
  #starts = 0

  override async host(id: string): Promise<Host> {
    const known = this.hosts.get(id)
    if (known !== undefined) return known
    const epoch = ++this.#starts
    const storage = this.#storage(id, epoch)
    const log = (_: unknown, message: string): void => void this.lines.push(`${id}: ${message}`)
    const host = await this.run(
      this.createHost({
        id,
        storage,
        clock: this.clock,
        random: createRandom(epoch),
        transport: this.network.transport(),
        logger: { ...silentLogger, warn: log, error: log },
      }),
    )
    for (const other of this.hosts.values()) {
      host.setPeer(other.id, `memory:${other.id}`)
      other.setPeer(id, `memory:${id}`)
    }
    this.hosts.set(id, host)
    this.#storages.set(id, storage)
    return host
  }

  /** Stops hosts as a power loss does. */
  async kill(...ids: readonly string[]): Promise<void> {
    const abort = { signal: AbortSignal.abort() }
    for (const id of ids) {
      this.network.cut(id)
      // This rejects the pending writes, which would never settle after the crash.
      const closed = this.#storages.get(id)!.close(abort)
      this.#disks.get(id)!.disk.crash()
      await this.run(
        Promise.allSettled([
          closed,
          this.hosts.get(id)!.close(abort),
          this.clusters.get(id)!.close(),
        ]),
      )
      this.hosts.delete(id)
      this.network.heal(id)
    }
  }

  /** Kills a host, whose next start finds an empty disk. */
  async wipe(id: string): Promise<void> {
    await this.kill(id)
    this.#disks.delete(id)
  }

  #storage(id: string, epoch: number): HostStorage {
    const { disk, store } = this.#disks.get(id) ?? { disk: memoryDisk(), store: `${id}${epoch}` }
    this.#disks.set(id, { disk, store })
    const storage = memoryStorage({
      disk,
      fault: (operation) => {
        const isOfShard = operation.type === 'write' && operation.group.startsWith('shard-')
        return isOfShard && this.refusingShards.has(id) ? 'NO_SPACE' : undefined
      },
    })
    const openGroup = storage.group.bind(storage)
    storage.group = (...args) => {
      const log = openGroup(...args)
      const snapshotWriter = log.snapshotWriter.bind(log)
      log.snapshotWriter = (position) =>
        this.failsSnapshots
          ? Promise.reject(new QuorateError('UNAVAILABLE', 'snapshots fail in this test'))
          : snapshotWriter(position)
      return log
    }
    return Object.defineProperties(storage, {
      // With an identity, as on files, the transport checks disks too.
      identity: { value: () => ({ store, epoch }) },
      spaceLow: { get: () => this.spaceLow.has(id) },
    })
  }
}
