// The shards of one store in the database of a host. The database and the log belong together: each has a record of
// that, so that a wrong directory is refused before anything is deleted.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import {
  CheckedDatabase,
  Records,
  clearOtherShards,
  rootPrefix,
  sealedPut,
} from '@quorate/runtime/internal'
import type { KvDatabase } from '@quorate/runtime/internal'
import type { ShardMachineOptions } from '../machine/shard-machine.ts'
import { DiskShard } from './disk-shard.ts'
import { EntryCache } from './entry-cache.ts'
import { checkMigrationSpace } from '../compat/page-format.ts'

const CACHE_BYTES = 134_217_728
/** Lets a caller that knows the directory name it. */
const MISSING = { details: { database: 'missing' } }
const REJOIN = "or delete this host's log and database and restart it to recover from its peers"

/** What the shards in a database need of their store. */
export interface DiskShardsContext {
  readonly host: Pick<
    Host,
    'id' | 'cluster' | 'stores' | 'stored' | 'mayLackGroups' | 'clock' | 'random'
  >
  readonly name: string
  /** The name of a shard's group. */
  group(shard: ShardId): string
  /** The record in the log that the store has a database, and of its token: hosts of two stores can have one name. */
  readonly mark: {
    readonly exists: boolean
    /** Whether it names any token. */
    readonly hasToken: boolean
    names(token: string): boolean
    /** Makes what is missing of it. */
    create(token: string): Promise<void>
    /** Removes the record. */
    remove(token: string): Promise<void>
  }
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
    if (!context.mark.exists) return undefined
    throw refused(
      context,
      `has its keys in a database: pass that as "database", ${REJOIN}`,
      MISSING,
    )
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
  #token = ''

  constructor(context: DiskShardsContext, database: CheckedDatabase, cacheBytes: number) {
    this.#context = context
    this.#database = database
    this.#cache = new EntryCache(cacheBytes)
  }

  /** Pairs the database with the log, and deletes the states of shards whose log was dropped. */
  async start(rejoin: boolean): Promise<void> {
    const { host, name, mark } = this.#context
    await this.#database.open()
    const prefix = rootPrefix(name)
    const roots = await this.#database.keys(prefix, `${prefix}~`)
    const key = `${name}/owner`
    const own = `host ${host.id} of cluster ${host.cluster}`
    const stored = this.#database.get(key)
    const [owner, token = ''] = stored === undefined ? [] : decodeUtf8(stored).split('\n')
    if (owner !== undefined && owner !== own) {
      throw refused(this.#context, `was given the database of ${owner}: give each host its own`)
    }
    // A repair may have dropped the record, and the database may be the only copy of the keys: unless what is left
    // names another one, it is this log's.
    const isRepaired = host.mayLackGroups === true && owner !== undefined
    if (isRepaired && (mark.names(token) || !mark.hasToken)) await mark.create(token)
    if (owner === undefined && mark.exists) {
      const what = 'has its keys in another database than this empty one: check its directory'
      throw refused(this.#context, `${what}, ${REJOIN}`, MISSING)
    }
    if (mark.exists && !mark.names(token)) {
      const what =
        'was given the database of another store or of an earlier log: check its directory'
      throw refused(this.#context, `${what}, ${REJOIN}`)
    }
    if (roots.length > 0 && !mark.exists && !rejoin) {
      const what = 'has keys in its database that are not those of its log: check both directories'
      throw refused(this.#context, `${what}, or start with rejoin, which empties the database`)
    }
    for (const root of roots) {
      const shard = Number(root.slice(prefix.length))
      if (!mark.exists || !this.#hasLog(shard)) await this.drop(shard)
    }
    if (mark.exists) {
      checkMigrationSpace(this.#database, roots)
      this.#token = token
      const kept = this.#storedShards()
      return kept && clearOtherShards(this.#database, name, kept)
    }
    // The seed may be the same at each start.
    const fresh = String(host.random.fork(`kv/${name}/database/${host.clock.wallNow()}`).uint32())
    await this.#database.write([sealedPut(key, encodeUtf8(`${own}\n${fresh}`))])
    await mark.create(fresh)
    this.#token = fresh
  }

  /**
   * Empties the database and unpairs it from the log. After a crash at any step, the host can start with the database
   * or repeat this call.
   *
   * @param save - makes the logs of these shards independent of the database
   */
  async leave(save: (shards: readonly ShardId[]) => Promise<void>): Promise<void> {
    const { name, mark } = this.#context
    const shards = this.#storedShards()
    if (shards === undefined)
      throw refused(this.#context, 'cannot list its groups: keep the database')
    await save(shards)
    await this.closeAll()
    await this.#database.write(
      shards.map((shard) => ({ type: 'del', key: `${rootPrefix(name)}${shard}` })),
    )
    await mark.remove(this.#token)
    await clearOtherShards(this.#database, name, [])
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

  /** The logs say which records stay, not the roots: one damaged key can end a list of the database early. */
  #storedShards(): ShardId[] | undefined {
    return this.#context.host.stored?.().flatMap((group) => {
      const shard = Number(group.slice(group.lastIndexOf('-') + 1))
      return this.#context.group(shard) === group ? [shard] : []
    })
  }

  #hasLog(shard: ShardId): boolean {
    return this.#context.host.stores(this.#context.group(shard))
  }

  #records(shard: ShardId): Records {
    return new Records(this.#database, this.#context.name, shard)
  }
}

function refused(
  { name, host }: DiskShardsContext,
  what: string,
  options?: typeof MISSING,
): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `store "${name}" of host ${host.id} ${what}`, options)
}
