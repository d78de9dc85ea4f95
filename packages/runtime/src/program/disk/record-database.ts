// The database in which a host keeps the records of its custom stores, and the cache that their shards share.
import type { ShardId } from '@quorate/core'
import { CheckedDatabase } from '../../disk/checked-database.ts'
import type { KvDatabase } from '../../disk/database.ts'
import { Records } from '../../disk/records.ts'
import type { Program } from '../program.ts'
import { deletePages } from './disk-pages.ts'
import { DiskState } from './disk-state.ts'

const CACHE_BYTES = 33_554_432

export class RecordDatabase {
  readonly #database: CheckedDatabase
  readonly #cacheBytes: number
  readonly #open = new Set<DiskState>()
  #opening: Promise<void> | undefined

  /** @param cacheBytes - the heap for the cached records of all shards, roughly */
  constructor(database: KvDatabase, cacheBytes: number = CACHE_BYTES) {
    this.#database = new CheckedDatabase(database)
    this.#cacheBytes = cacheBytes
  }

  /**
   * Opens the state of a shard. The caller must have dropped a state whose log is gone.
   *
   * @param set - the ID of the shard's set
   */
  async open(set: number, shard: ShardId, program: Program): Promise<DiskState> {
    const storage = await this.#storageOf(set, shard)
    const state: DiskState = new DiskState(storage, await storage.open(), {
      program,
      cacheBytesMax: () => this.#cacheBytes / Math.max(1, this.#open.size),
      onClosed: () => void this.#open.delete(state),
    })
    this.#open.add(state)
    return state
  }

  /** Deletes the state of a closed shard, after its log. */
  async drop(set: number, shard: ShardId): Promise<void> {
    const storage = await this.#storageOf(set, shard)
    await deletePages(storage)
    await storage.destroy()
  }

  async #storageOf(set: number, shard: ShardId): Promise<Records> {
    await (this.#opening ??= this.#database.open())
    return new Records(this.#database, `s${set}`, shard)
  }
}
