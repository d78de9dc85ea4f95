// The shards of one key-value store in the database of a host.
import { PairedDatabase, checkWithoutDatabase } from '@quorate/cluster/internal'
import type { PairingContext } from '@quorate/cluster/internal'
import type { ShardId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { CheckedDatabase, ShardStorage } from '@quorate/runtime/internal'
import type { KvDatabase } from '@quorate/runtime/internal'
import type { ShardMachineOptions } from '../machine/shard-machine.ts'
import { DiskShard } from './disk-shard.ts'
import { EntryCache } from './entry-cache.ts'
import { checkMigrationSpace } from '../stored-formats/page-format.ts'

const CACHE_BYTES = 134_217_728

/** What the shards in a database need of their store. */
export interface DiskShardsContext extends Pick<PairingContext, 'name' | 'group' | 'mark'> {
  readonly host: PairingContext['host'] & Pick<Host, 'stored'>
}

/** How a store uses a database. */
export interface DiskShardsOptions {
  readonly database?: KvDatabase | undefined
  readonly databaseCacheBytes?: number | undefined
  readonly rejoin?: boolean | undefined
}

/**
 * Opens the database of a store; `undefined` where it keeps its keys in memory.
 *
 * @throws QuorateError `INVALID_OPTIONS` where the database is not the one of the log
 */
export async function openDiskShards(
  context: DiskShardsContext,
  { database, databaseCacheBytes = CACHE_BYTES, rejoin = false }: DiskShardsOptions,
): Promise<DiskShards | undefined> {
  if (database === undefined) {
    checkWithoutDatabase({ ...context, contents: 'keys' })
    return undefined
  }
  const shards = new DiskShards(context, new CheckedDatabase(database), databaseCacheBytes)
  await shards.start(rejoin)
  return shards
}

/** The shards of a store in a database. */
export class DiskShards {
  readonly #context: DiskShardsContext
  readonly #database: CheckedDatabase
  readonly #cache: EntryCache
  readonly #open = new Map<ShardId, DiskShard>()
  readonly #paired: PairedDatabase

  constructor(context: DiskShardsContext, database: CheckedDatabase, cacheBytes: number) {
    this.#context = context
    this.#database = database
    this.#cache = new EntryCache(cacheBytes)
    this.#paired = new PairedDatabase(
      {
        ...context,
        contents: 'keys',
        prefix: context.name,
        storedShards: () => this.#storedShards(),
        drop: (shard) => this.drop(shard),
      },
      database,
    )
  }

  /** Pairs the database with the log, and deletes the states of shards whose log was dropped. */
  async start(rejoin: boolean): Promise<void> {
    await this.#database.open()
    await this.#paired.start(rejoin, (roots) => checkMigrationSpace(this.#database, roots))
  }

  /**
   * Empties the database and unpairs it from the log.
   *
   * @param save - makes the logs of these shards independent of the database
   */
  async leave(save: (shards: readonly ShardId[]) => Promise<void>): Promise<void> {
    await this.#paired.leave(async (shards) => {
      await save(shards)
      await this.closeAll()
    })
    await this.#paired.clear()
  }

  /** Whether a full volume has stopped the writes of all shards, until {@link reopen}. */
  get isFull(): boolean {
    return this.#database.isFull
  }

  /** The free bytes on the database's volume; `Infinity` if unknown. */
  freeBytes(): number {
    return this.#database.freeBytes()
  }

  /** Closes all shards, after their replicas, and reopens the database. */
  async reopen(): Promise<void> {
    await this.closeAll()
    await this.#database.reopen()
  }

  /** Opens the state of a shard, before its replica is created. */
  async open(options: ShardMachineOptions): Promise<DiskShard> {
    const { shard } = options
    if (this.#hasLog(shard)) await this.close(shard)
    else await this.drop(shard)
    const opened = await DiskShard.open(options, this.#records(shard), this.#cache)
    this.#open.set(shard, opened)
    return opened
  }

  /** Commits buffered writes at a clean shutdown, so that the quota check of a switch to memory counts them. */
  async commitAll(): Promise<void> {
    await Promise.all([...this.#open.values()].map((shard) => shard.commitBuffered()))
  }

  /** Ends the use of a shard's state, after its replica. */
  async close(shard: ShardId): Promise<void> {
    await this.#open.get(shard)?.close()
    this.#open.delete(shard)
  }

  /** Deletes the state of a shard, after its log. */
  async drop(shard: ShardId): Promise<void> {
    await this.close(shard)
    await this.#records(shard).destroy()
  }

  /** Ends the use of the database, which stays open. */
  async closeAll(): Promise<void> {
    await Promise.all([...this.#open.keys()].map((shard) => this.close(shard)))
  }

  #storedShards(): ShardId[] {
    return this.#context.host.stored().flatMap((group) => {
      const shard = Number(group.slice(group.lastIndexOf('-') + 1))
      return this.#context.group(shard) === group ? [shard] : []
    })
  }

  #hasLog(shard: ShardId): boolean {
    return this.#context.host.stores(this.#context.group(shard))
  }

  #records(shard: ShardId): ShardStorage {
    const records = new ShardStorage(this.#database, this.#context.name, shard)
    records.preloader.now = () => this.#context.host.clock.now()
    return records
  }
}
