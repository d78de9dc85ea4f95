// Restarts the replicas of a store after their database has run out of disk space. A database takes no write after a
// failed one until it is reopened, so this takes the steps of a host restart without ending the process. See ADR 59.
import type { ShardId, Timer } from '@quorate/core'
import { REOPEN_FREE_BYTES } from '@quorate/runtime/internal'
import type { DiskShards } from '../disk/disk-shards.ts'
import type { Store } from '../replica/store.ts'

const CHECK_MS = 2_000

/** Starts, drops and restarts the replicas in one database, one change at a time. */
export class FullDiskRecovery {
  readonly #store: Store
  readonly #disk: DiskShards
  /** How each replica was started. */
  readonly #starts = new Map<ShardId, () => Promise<void>>()
  readonly #stopped = new Set<ShardId>()
  #queue = Promise.resolve()
  #timer: Timer | undefined
  #isClosed = false

  constructor(store: Store, disk: DiskShards) {
    this.#store = store
    this.#disk = disk
    this.#schedule()
    store.onClose(() => {
      this.#isClosed = true
      this.#timer?.cancel()
    })
  }

  /** Resolves once the changes so far have ended. */
  get idle(): Promise<void> {
    return this.#queue
  }

  /** Starts a replica, now and after each reopening of the database. */
  start(shard: ShardId, start: () => Promise<void>): Promise<void> {
    return this.#inTurn(async () => {
      await start()
      this.#starts.set(shard, start)
    })
  }

  /** Drops a replica, which is not started again. */
  drop(shard: ShardId, drop: () => Promise<void>): Promise<void> {
    return this.#inTurn(() => {
      this.#starts.delete(shard)
      this.#stopped.delete(shard)
      // It may have been restarted while this call waited.
      this.#store.remove(shard)
      return drop()
    })
  }

  #inTurn(change: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(change)
    this.#queue = done.catch(() => undefined)
    return done
  }

  #schedule(): void {
    if (this.#isClosed) return
    const { clock, logger } = this.#store.host
    this.#timer = clock.setTimer(CHECK_MS, () => {
      this.#inTurn(() => this.#recover())
        .finally(() => this.#schedule())
        .catch((error: unknown) => logger.warn({ error }, 'the database could not be reopened'))
    })
  }

  async #recover(): Promise<void> {
    const { host } = this.#store
    if (this.#isClosed || host.status !== 'open') return
    if (this.#disk.isFull) {
      if (this.#disk.freeBytes() < REOPEN_FREE_BYTES) return
      await Promise.all([...this.#starts.keys()].map((shard) => this.#stop(shard)))
      await this.#disk.reopen()
      host.logger.warn({ store: this.#store.name }, 'disk space is available: restarting replicas')
    }
    for (const shard of this.#stopped) {
      if (this.#isClosed) return
      try {
        await this.#starts.get(shard)?.()
        if (this.#isClosed) await this.#stop(shard)
        this.#stopped.delete(shard)
      } catch (error) {
        host.logger.warn({ shard, error }, 'a replica could not be restarted')
      }
    }
  }

  async #stop(shard: ShardId): Promise<void> {
    const replica = this.#store.host.replica(this.#store.group(shard))
    this.#stopped.add(shard)
    if (replica === undefined) return
    this.#store.markFailed(shard, replica)
    await replica.close()
  }
}
