// Manages the records of one custom store in a host's on-disk database. This code opens and deletes
// the state of each shard, and moves the records back into memory if the option `leaveDatabase` is
// set. It also pairs the database with the host's log: each stores a reference to the other, so
// that a wrong database is detected at startup.
//
// This code does not need the store's definition, so a host can also move the records of a store
// that it no longer runs.
import { QuorateError } from '@quorate/core'
import type { GroupId, ShardId } from '@quorate/core'
import { requirePart } from '@quorate/core/internal'
import { ProgramMachine, SharedDatabase, programOf } from '@quorate/runtime/internal'
import type { DiskState, KvDatabase, Program } from '@quorate/runtime/internal'
import type { Cluster } from '../api/cluster.ts'
import { PairedDatabase, checkWithoutDatabase, saveForMemory } from '../hosts/paired-database.ts'
import type { PairingContext } from '../hosts/paired-database.ts'
import type { HostIdentity } from '../identity/host-identity.ts'
import { groupTemplate, indexInSet, setIdOf, shardNumber } from '../map/shards.ts'
import { LOW_FREE_BYTES } from '../sets/disk-usage.ts'
import type { LocalSets } from '../sets/local-sets.ts'
import { restorableProgram } from './restorable-machine.ts'
import type { RestorableMachine } from './restorable-machine.ts'

/**
 * The prefix before a custom store's name in database keys. A key-value store may use the same
 * database. Its keys start with its name, which never contains a dot, so they cannot collide with
 * the keys of a custom store.
 */
const PREFIX = 'store.'
/**
 * How many times `leaveDatabase` tries to save a shard's state as a snapshot. The shard then starts
 * in memory from that snapshot. An attempt can fail because the replica is still in its consensus
 * group, and may receive another snapshot from a peer during the attempt.
 */
const SAVE_ATTEMPTS = 3

/** The options of `hostStore` that concern its database. */
export interface DatabaseOptions {
  readonly database?: KvDatabase | undefined
  readonly databaseCacheBytes?: number | undefined
  readonly leaveDatabase?: boolean | undefined
}

type OwnCluster = Cluster & { readonly localSets: LocalSets; readonly identity: HostIdentity }

/**
 * Returns the names of the stores that keep their records on disk, according to either the host's
 * log or the database. Both are consulted, because they can disagree after a repair or an
 * operator's mistake.
 */
export async function storesOnDisk(
  cluster: Cluster,
  database: KvDatabase,
): Promise<readonly string[]> {
  const names = new Set((cluster as OwnCluster).identity.record.databases?.map(([store]) => store))
  const { checked } = SharedDatabase.of(database)
  await checked.open()
  for (let from = PREFIX; ;) {
    const [key] = await checked.keys(from, `${PREFIX}~`, 1)
    if (key === undefined) return [...names]
    const [prefix = ''] = key.split('/')
    names.add(prefix.slice(PREFIX.length))
    from = `${prefix}0`
  }
}

/**
 * Checks that a store may start without a database.
 *
 * @throws QuorateError `INVALID_OPTIONS` if this host keeps the store's records in a database
 */
export function checkInMemory(cluster: Cluster, name: string): void {
  const mark = markOf((cluster as OwnCluster).identity, name)
  checkWithoutDatabase({ host: cluster.host, name, contents: 'records', mark })
}

/** @throws QuorateError `INVALID_OPTIONS` */
export function checkDatabaseOptions(options: DatabaseOptions): void {
  const { database, databaseCacheBytes = 0, leaveDatabase = false } = options
  const demand = (isMet: boolean, rule: string): void => {
    if (!isMet) throw new QuorateError('INVALID_OPTIONS', `hostStore: ${rule}`)
  }
  if (database !== undefined) {
    const example = 'new ClassicLevel(directory) of classic-level 3'
    requirePart('the database of hostStore', database, ['open', 'getSync', 'batch'], example)
  }
  demand(
    Number.isFinite(databaseCacheBytes) && databaseCacheBytes >= 0,
    'databaseCacheBytes must be a finite number of at least 0',
  )
  demand(typeof leaveDatabase === 'boolean', 'leaveDatabase must be true or false')
  demand(!leaveDatabase || database !== undefined, 'leaveDatabase needs the database to leave')
}

/**
 * The records of one store in a host's database. Shards are identified by their numbers in the
 * shard map.
 */
export class StoreInDatabase {
  /** Whether `leaveDatabase` is set, so that the records are moved into memory at startup. */
  readonly isLeaving: boolean
  /** Resolves once the shards may be opened. If it rejects, no shard is ever opened. */
  readonly ready: Promise<void>
  readonly #cluster: OwnCluster
  readonly #name: string
  readonly #prefix: string
  readonly #database: SharedDatabase
  readonly #paired: PairedDatabase
  #freeBytes = Infinity
  #isClosed = false

  /**
   * Starts pairing the database with the host's log. If `leaveDatabase` is set, this method also
   * starts moving the records into memory. Returns `undefined` if no database is given.
   */
  static start(
    cluster: Cluster,
    name: string,
    { database, databaseCacheBytes, leaveDatabase = false }: DatabaseOptions,
  ): StoreInDatabase | undefined {
    const { localSets } = cluster as OwnCluster
    localSets.quota.setDisk(name, undefined)
    if (database === undefined) return undefined
    const shared = SharedDatabase.of(database)
    if (databaseCacheBytes !== undefined) shared.cacheBytes = databaseCacheBytes
    return new StoreInDatabase(cluster as OwnCluster, name, shared, leaveDatabase)
  }

  private constructor(
    cluster: OwnCluster,
    name: string,
    database: SharedDatabase,
    isLeaving: boolean,
  ) {
    const { host, identity, localSets } = cluster
    this.isLeaving = isLeaving
    this.#cluster = cluster
    this.#name = name
    this.#prefix = PREFIX + name
    this.#database = database
    this.#paired = new PairedDatabase(
      {
        host,
        name,
        contents: 'records',
        prefix: this.#prefix,
        group: (shard) => this.#group(shard),
        storedShards: () => this.#storedShards(),
        drop: (shard) => database.drop(this.#prefix, shard),
        mark: markOf(identity, name),
      },
      database.checked,
    )
    const paired = database.checked.open().then(() => this.#paired.start(identity.isRejoinGiven))
    this.ready = isLeaving ? this.#leave(paired) : paired
    localSets.formerKinds.set(`store-${name}`, {
      drop: async ({ set, shard }) => {
        if (!this.#isClosed) await this.drop(shardNumber(set.id, shard))
      },
    })
    if (!isLeaving) localSets.quota.setDisk(name, this)
  }

  /**
   * The free bytes on the database's volume at the last {@link measure}, or `Infinity` if unknown.
   */
  get freeBytes(): number {
    return this.#freeBytes
  }

  get isLow(): boolean {
    return this.#freeBytes < LOW_FREE_BYTES || this.#database.checked.isFull
  }

  /**
   * Whether the database has stopped because the volume was full, and can now be restarted. To
   * restart it, close all replicas and open them again.
   */
  get canRecover(): boolean {
    return !this.isLeaving && this.#database.canRecover
  }

  measure(): void {
    this.#freeBytes = this.#database.checked.freeBytes()
  }

  /**
   * Opens the on-disk state of a shard. Resolves with `undefined` if the records have been moved
   * into memory.
   */
  async open(shard: ShardId, program: Program): Promise<DiskState | undefined> {
    await this.ready
    if (this.isLeaving) return undefined
    const state = await this.#database.open(this.#prefix, shard, program)
    const { host, localSets } = this.#cluster
    state.allowsSessionRows = localSets.followFeature('session-rows')
    state.now = () => host.clock.now()
    state.isSpaceLow = () =>
      this.isLow || host.health().reasons.some(({ code }) => code === 'SPACE_LOW')
    return state
  }

  /** Deletes the on-disk state of a closed shard. The shard's log must have been deleted first. */
  async drop(shard: ShardId): Promise<void> {
    await this.ready
    if (!this.isLeaving) await this.#database.drop(this.#prefix, shard)
  }

  /** Waits until pairing and any move into memory have finished. It does not close the database. */
  async close(): Promise<void> {
    // `quota.setDisk` has declared that this host keeps the store on disk. Do not withdraw that
    // declaration here, or peers would count the store against this host's memory quota while this
    // host is down.
    this.#isClosed = true
    await this.ready.catch(() => {})
  }

  async #leave(paired: Promise<void>): Promise<void> {
    const program = programOf({ initial: {}, commands: {} }, 'perKey')
    const sizing = paired.then(async () => {
      let bytes = 0
      for (const shard of this.#storedShards() ?? [])
        bytes += await this.#withState(shard, program, async (state) => state.savedBytes)
      return bytes
    })
    await this.#cluster.localSets.quota.checkReturn(this.#name, sizing)
    const bytes = await sizing
    await this.#paired.leave(async (shards) => {
      for (const shard of shards) await this.#save(shard, program, SAVE_ATTEMPTS)
    })
    await this.#database.deletePages(this.#prefix)
    await this.#paired.clear()
    const { logger } = this.#cluster.host
    if (bytes > 0) logger.warn({ store: this.#name }, 'the records have been moved into memory')
  }

  async #save(shard: ShardId, program: Program, attempts: number): Promise<void> {
    const { host, identity } = this.#cluster
    const group = { group: this.#group(shard), consensus: identity.consensus }
    // Skip the shard if it has been reassigned to another host since the move into memory began.
    if (!host.stores(group.group)) return
    try {
      await this.#withState(shard, program, async (state) => {
        const machine = new ProgramMachine(program, host.clock, undefined, state)
        const onDisk = await state.start(machine, restorable(machine))
        const inMemory = restorable(new ProgramMachine(program, host.clock))
        await saveForMemory(host, group, onDisk, inMemory)
      })
    } catch (error) {
      if (attempts === 1) throw error
      await this.#save(shard, program, attempts - 1)
    }
  }

  async #withState<T>(
    shard: ShardId,
    program: Program,
    work: (state: DiskState) => Promise<T>,
  ): Promise<T> {
    const state = await this.#database.open(this.#prefix, shard, program)
    try {
      return await work(state)
    } finally {
      await state.close()
    }
  }

  #group(shard: ShardId): GroupId {
    const template = groupTemplate(this.#cluster.name)
    return template
      .replace('{set}', String(setIdOf(shard)))
      .replace('{shard}', String(indexInSet(shard)))
  }

  /**
   * Returns the shards for which this host has a log. The list includes the shards of other stores.
   * That is harmless, because the database has no state for them under this store's prefix.
   */
  #storedShards(): readonly ShardId[] {
    return this.#cluster.host.stored().flatMap((group) => {
      const [, set, index] = /-s(\d+)-(\d+)$/.exec(group) ?? []
      const shard = shardNumber(Number(set), Number(index))
      return this.#group(shard) === group ? [shard] : []
    })
  }
}

function markOf(identity: HostIdentity, store: string): PairingContext['mark'] {
  const token = (): string | undefined =>
    identity.record.databases?.find(([name]) => name === store)?.[1]
  return {
    get exists() {
      return token() !== undefined
    },
    hasToken: token() !== undefined,
    names: (given) => given === token(),
    create: (given) => identity.recordDatabase(store, given),
    remove: () => identity.recordDatabase(store, undefined),
  }
}

/**
 * Creates the state machine for a temporary replica that only applies its log. Such a replica is
 * never compared with others, so its digest (the hash of its state) is left empty.
 */
function restorable(machine: ProgramMachine): RestorableMachine {
  return restorableProgram(machine, () => new Uint8Array(0))
}
