// The part of a host's database that belongs to one store. The log is truncated once the database has its commands, so the
// two are only complete together. Each has a record of the other, so that a wrong directory is refused before anything is
// deleted.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { DurableStateMachine, ShardId, StateMachine } from '@quorate/core'
import type { Host, ReplicaOptions } from '@quorate/runtime'
import { clearOtherShards, rootPrefix, sealedPut } from '@quorate/runtime/internal'
import type { CheckedDatabase } from '@quorate/runtime/internal'
import { createStoreReplica } from './store-groups.ts'

/** Lets a caller that knows the directory name it. */
const MISSING = { details: { database: 'missing' } }
const FOREIGN = { details: { database: 'foreign' } }
const REJOIN =
  "or delete this host's log and database and restart it to recover from its peers, if it has any"

/** What the pairing needs of a store. */
export interface PairingContext {
  readonly host: Pick<Host, 'id' | 'cluster' | 'stores' | 'mayLackGroups' | 'clock' | 'random'>
  /** The name of the store. */
  readonly name: string
  /** What the store keeps in the database. */
  readonly contents: 'keys' | 'records'
  /** The keys of the store in the database begin with this and a slash. */
  readonly prefix: string
  /** The name of a shard's group. */
  group(shard: ShardId): string
  /** Includes every shard of the store that has a log; `undefined` if the host cannot list its groups. */
  storedShards(): readonly ShardId[] | undefined
  /** Deletes the state of a shard. */
  drop(shard: ShardId): Promise<void>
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

/** @throws QuorateError `INVALID_OPTIONS` if a store that was given no database has its data in one */
export function checkWithoutDatabase(
  context: Pick<PairingContext, 'host' | 'name' | 'contents' | 'mark'>,
): void {
  if (!context.mark.exists) return
  const what = `has its ${context.contents} in a database: pass that as "database" (with leaveDatabase to return to memory), ${REJOIN}`
  throw refused(context, what, MISSING)
}

/** One store in a database. */
export class PairedDatabase {
  readonly #context: PairingContext
  readonly #database: CheckedDatabase
  #token = ''

  constructor(context: PairingContext, database: CheckedDatabase) {
    this.#context = context
    this.#database = database
  }

  /**
   * Pairs the open database with the log, and deletes the states of shards whose log was dropped.
   *
   * @param checkRoots - gets the keys of the roots of a database that was paired before
   * @throws QuorateError `INVALID_OPTIONS` if the database is not the one of the log
   */
  start(rejoin: boolean, checkRoots?: (roots: readonly string[]) => void): Promise<void> {
    return this.#database.pair(() => this.#start(rejoin, checkRoots))
  }

  async #start(rejoin: boolean, checkRoots?: (roots: readonly string[]) => void): Promise<void> {
    const context = this.#context
    const { host, name, prefix, contents, mark } = context
    const rootsFrom = rootPrefix(prefix)
    const roots = await this.#database.keys(rootsFrom, `${rootsFrom}~`)
    const key = `${prefix}/owner`
    const own = `host ${host.id} of cluster ${host.cluster}`
    const stored = this.#database.get(key)
    const [owner, token = ''] = stored === undefined ? [] : decodeUtf8(stored).split('\n')
    if (owner !== undefined && owner !== own)
      throw refused(context, `was given the database of ${owner}: give each host its own`, FOREIGN)
    // A repair may have dropped the record, and the database may be the only copy of the data: unless what is left
    // names another one, it is this log's.
    const isRepaired = host.mayLackGroups === true && owner !== undefined
    if (isRepaired && (mark.names(token) || !mark.hasToken)) await mark.create(token)
    if (owner === undefined && mark.exists) {
      const what = `has its ${contents} in another database than this empty one: check its directory`
      throw refused(context, `${what}, ${REJOIN}`, MISSING)
    }
    if (mark.exists && !mark.names(token)) {
      const what =
        'was given the database of another store or of an earlier log: check its directory'
      throw refused(context, `${what}, ${REJOIN}`, FOREIGN)
    }
    if (roots.length > 0 && !mark.exists && !rejoin) {
      const what = `has ${contents} in its database that are not those of its log: check both directories`
      throw refused(context, `${what}, or start with rejoin, which empties the database`)
    }
    for (const root of roots) {
      const shard = Number(root.slice(rootsFrom.length))
      if (!mark.exists || !host.stores(context.group(shard))) await context.drop(shard)
    }
    if (mark.exists) {
      checkRoots?.(roots)
      this.#token = token
      // The logs say which records stay, not the roots: one damaged key can end a list of the database early.
      const kept = context.storedShards()
      return kept && clearOtherShards(this.#database, prefix, kept)
    }
    // The seed may be the same at each start.
    const fresh = String(host.random.fork(`kv/${name}/database/${host.clock.wallNow()}`).uint32())
    await this.#database.write([sealedPut(key, encodeUtf8(`${own}\n${fresh}`))])
    await mark.create(fresh)
    this.#token = fresh
  }

  /**
   * Unpairs the database from the log. After a crash at any step, the host can start with the database or repeat this call.
   * The space of the records is freed by {@link clear}.
   *
   * @param save - makes the logs of these shards independent of the database, and closes their states
   */
  async leave(save: (shards: readonly ShardId[]) => Promise<void>): Promise<void> {
    const { prefix, mark } = this.#context
    const shards = this.#context.storedShards()
    if (shards === undefined)
      throw refused(this.#context, 'cannot list its groups: keep the database')
    await save(shards)
    await this.#database.write(
      shards.map((shard) => ({ type: 'del', key: `${rootPrefix(prefix)}${shard}` })),
    )
    await mark.remove(this.#token)
  }

  /** Deletes the records of a store that has left. */
  clear(): Promise<void> {
    return clearOtherShards(this.#database, this.#context.prefix, [])
  }
}

/** Gives a log a full snapshot of its state on disk, from which a replica in memory can start. */
export async function saveForMemory(
  host: Host,
  group: Omit<ReplicaOptions, 'stateMachine'>,
  onDisk: DurableStateMachine,
  inMemory: StateMachine,
): Promise<void> {
  // The log has everything already.
  if (onDisk.appliedIndex === 0) return
  const replica = await createStoreReplica(host, { ...group, stateMachine: onDisk })
  try {
    await replica.takeSnapshot()
  } finally {
    await replica.close()
  }
  // The database may be the only copy, so it stays until a replica has started without it.
  await (await createStoreReplica(host, { ...group, stateMachine: inMemory })).close()
}

function refused(
  { name, host }: Pick<PairingContext, 'host' | 'name'>,
  what: string,
  options?: typeof MISSING,
): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `store "${name}" of host ${host.id} ${what}`, options)
}
