// The database in which a host keeps the records of its custom stores. All shards in the database
// share one memory budget for caching records.
import type { LogIndex, ShardId } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import { CheckedDatabase } from '../../disk/checked-database.ts'
import type { KvDatabase } from '../../disk/database.ts'
import { REOPEN_FREE_BYTES } from '../../disk/free-space.ts'
import { ShardStorage } from '../../disk/shard-storage.ts'
import type { Program } from '../program.ts'
import { deletePages } from './disk-pages.ts'
import { DiskState, savedIn } from './disk-state.ts'

const CACHE_BYTES = 33_554_432

export class SharedDatabase {
  readonly checked: CheckedDatabase
  /** The approximate heap budget for the cached records of all shards together, in bytes. */
  cacheBytes: number = CACHE_BYTES
  readonly #open = new Set<DiskState>()

  /** Returns the instance for `database`. All stores that use a database share one instance. */
  static of(database: KvDatabase): SharedDatabase {
    const all = sharedState('runtime/record-databases', () => new WeakMap<object, SharedDatabase>())
    const shared = all.get(database) ?? new SharedDatabase(database)
    all.set(database, shared)
    return shared
  }

  private constructor(database: KvDatabase) {
    this.checked = new CheckedDatabase(database, { mayClose: true })
  }

  /**
   * Whether the database has stopped because its disk was full, and the disk has free space again.
   * To restart the database, close all shards and then open any shard.
   */
  get canRecover(): boolean {
    return this.checked.isFull && this.checked.freeBytes() >= REOPEN_FREE_BYTES
  }

  /**
   * Opens the stored state of a shard. If the shard's log has been deleted, the caller must first
   * delete the old state with {@link drop}.
   *
   * @param prefix - identifies the store
   */
  async open(prefix: string, shard: ShardId, program: Program): Promise<DiskState> {
    const storage = await this.#storageOf(prefix, shard)
    const state: DiskState = new DiskState(storage, await storage.open(), {
      program,
      cacheBytesMax: () => this.cacheBytes / Math.max(1, this.#open.size),
      onClosed: () => void this.#open.delete(state),
    })
    this.#open.add(state)
    return state
  }

  /** Returns the last log entry that the stored state of a shard contains. It changes nothing. */
  async appliedIndex(prefix: string, shard: ShardId): Promise<LogIndex> {
    const root = await new ShardStorage(this.checked, prefix, shard).open()
    return root === undefined ? 0 : savedIn(root).index
  }

  /** Deletes the state of a closed shard. Call it after the shard's log has been deleted. */
  async drop(prefix: string, shard: ShardId): Promise<void> {
    const storage = await this.#storageOf(prefix, shard)
    await deletePages(storage)
    await storage.destroy()
  }

  /**
   * Deletes the backup pages of all shards of a store. A page is a chunk of an uploaded backup.
   * Shards keep these pages in the database during a restore.
   */
  deletePages(prefix: string): Promise<void> {
    return deletePages({ database: this.checked, prefix: `${prefix}/` })
  }

  async #storageOf(prefix: string, shard: ShardId): Promise<ShardStorage> {
    if (this.#open.size === 0 && this.canRecover) await this.checked.reopen()
    this.checked.checkSound()
    return new ShardStorage(this.checked, prefix, shard)
  }
}
