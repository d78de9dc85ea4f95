// Checks that the databases of a stopped host belong to its log. A recovery chooses replicas by their logs alone, so it
// could otherwise keep a replica whose state is missing, and delete the intact ones.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { DurableState, GroupId, LogIndex, ShardId } from '@quorate/core'
import { requirePart } from '@quorate/core/internal'
import type { OfflineGroups } from '@quorate/runtime'
import { isCheckpoint, readHostRecord, SharedDatabase, rootPrefix } from '@quorate/runtime/internal'
import type { KvDatabase } from '@quorate/runtime/internal'
import { decodeRecord } from '../identity/record.ts'
import { groupTemplate, indexInSet, liveSets, setIdOf, shardNumber } from '../map/shards.ts'
import type { SurvivingMap } from './report.ts'

const IF_LOST = 'If it is lost, recover without this host, or restore a backup'

/** A store that has its state in a database, according to the log of a stopped host. */
export interface StoreOnDisk {
  readonly name: string
  readonly contents: 'keys' | 'records'
  /** The keys of the store in the database begin with this and a slash. */
  readonly prefix: string
  /** The shards that the store is known to have. The database may list more. */
  readonly shards: readonly ShardId[]
  /** Whether the log is paired with the database that has this token. */
  names(token: string): boolean
  group(shard: ShardId): GroupId
  /** The last log entry that the stored state of a shard contains. */
  appliedIndex(database: KvDatabase, shard: ShardId): Promise<LogIndex>
}

/** What {@link checkDatabases} checks. */
export interface DatabaseCheck {
  /** The name of the cluster. */
  readonly name: string
  /** The host's replica of the shard map. */
  readonly map: SurvivingMap | undefined
  /** The key-value store, if it is on disk. */
  readonly keys?: StoreOnDisk | undefined
  /** The host's databases. They are opened, and only read. */
  readonly databases: KvDatabase | readonly KvDatabase[] | undefined
  /** Says how to provide a database that was not found. */
  readonly remedy?: (store: StoreOnDisk) => string
}

/**
 * @throws QuorateError `INVALID_OPTIONS` if a database is missing or belongs to another log, and `STORAGE_CORRUPT` if it is
 * damaged, or older or newer than the log
 */
export async function checkDatabases(groups: OfflineGroups, check: DatabaseCheck): Promise<void> {
  const { keys, remedy = () => 'pass it as the option "database"' } = check
  const databases = [check.databases ?? []].flat()
  for (const database of databases) {
    const example = 'new ClassicLevel(directory) of classic-level 3'
    requirePart('the database of a recovery', database, ['open', 'getSync', 'keys'], example)
    await SharedDatabase.of(database).checked.open()
  }
  for (const store of [...(keys ? [keys] : []), ...(await customStores(groups, check))]) {
    const database = databases.find((each) => isPaired(groups, store, each))
    if (database === undefined) {
      const message = `host ${groups.host} has the ${store.contents} of store "${store.name}" in a database that was not found: ${remedy(store)}. ${IF_LOST}`
      throw new QuorateError('INVALID_OPTIONS', message, { details: { database: 'missing' } })
    }
    const from = rootPrefix(store.prefix)
    const roots = await SharedDatabase.of(database).checked.keys(from, `${from}~`)
    const listed = roots.map((root) => Number(root.slice(from.length)))
    for (const shard of new Set([...store.shards, ...listed]))
      await checkShard(groups, store, database, shard)
  }
}

function isPaired({ host }: OfflineGroups, store: StoreOnDisk, database: KvDatabase): boolean {
  const stored = SharedDatabase.of(database).checked.get(`${store.prefix}/owner`)
  const [owner = '', token = ''] = stored === undefined ? [] : decodeUtf8(stored).split('\n')
  return owner.startsWith(`host ${host} `) && store.names(token)
}

async function checkShard(
  groups: OfflineGroups,
  store: StoreOnDisk,
  database: KvDatabase,
  shard: ShardId,
): Promise<void> {
  const group = store.group(shard)
  const log = await logOf(groups, group)
  if (log === undefined) return
  const applied = await store.appliedIndex(database, shard)
  // A checkpoint has no state of its own, unlike a full snapshot.
  const flushed = log.snapshot && isCheckpoint(log.snapshot.id) ? log.snapshot.index : 0
  if (applied >= flushed && applied <= log.lastIndex) return
  // A recovery never keeps a replica whose log is known to lack entries.
  if ((await groups.inspect(group))?.lacksEntries !== false) return
  const [mismatch, what] =
    applied < flushed
      ? ['outdated', `the database is older than the log, which needs index ${flushed}`]
      : ['ahead', `the log is older than the database, and ends at index ${log.lastIndex}`]
  const message = `group ${group} of host ${groups.host} is at index ${applied} in its database, but ${what}: put the current one back. ${IF_LOST}`
  throw new QuorateError('STORAGE_CORRUPT', message, { details: { database: mismatch } })
}

async function logOf({ storage }: OfflineGroups, id: GroupId): Promise<DurableState | undefined> {
  const stored = storage.groups().find((group) => group.id === id)
  if (stored === undefined) return undefined
  const log = storage.group(id, stored.algorithm)
  try {
    return await log.load({ tailBytesMax: 0 })
  } finally {
    await log.close()
  }
}

async function customStores(
  { storage }: OfflineGroups,
  { name: cluster, map }: DatabaseCheck,
): Promise<readonly StoreOnDisk[]> {
  const record = await readHostRecord(storage, cluster)
  return ((record && decodeRecord(record).databases) ?? []).flatMap(([name, token]) => {
    const sets = liveSets(map ?? {}, `store-${name}`)
    // The operator may have deleted the database of a store that was removed.
    if (map?.lacksEntries === false && sets.length === 0) return []
    const prefix = `store.${name}`
    const store: StoreOnDisk = {
      name,
      contents: 'records',
      prefix,
      shards: sets.flatMap(({ id, shards }) => shards.map((_, at) => shardNumber(id, at))),
      names: (given) => given === token,
      group: (shard) =>
        groupTemplate(cluster)
          .replace('{set}', String(setIdOf(shard)))
          .replace('{shard}', String(indexInSet(shard))),
      appliedIndex: (database, shard) => SharedDatabase.of(database).appliedIndex(prefix, shard),
    }
    return [store]
  })
}
