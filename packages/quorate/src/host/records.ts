// Decides where a host keeps the records of its custom stores: the option `records`, or else where they are already.
import { dirname, join } from 'node:path'
import type { Cluster } from '@quorate/cluster'
import { StoreInDatabase, specOf, storesOnDisk } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import type { Logger } from '@quorate/core'
import type { KvDatabase } from '@quorate/kv'
import { checkConversionSpace } from '../state/conversion-space.ts'
import { LevelDatabase, hasLevelDatabase, removeRemains } from '../state/level-database.ts'
import { idOf, invalid } from './checks.ts'
import type { StartOptions } from './start-options.ts'
import { loadLevel } from './state.ts'
import { PROGRAM_WORDING } from './wording.ts'

/** Where a host keeps its records. */
export interface HostRecords {
  /**
   * Moves the records into memory if they are to leave the disk, and then calls `start` with their database, if they have one.
   *
   * @param start - starts the stores, and resolves once they have paired the database with the log
   */
  open(
    cluster: Cluster | undefined,
    logger: Logger,
    start: (database: KvDatabase | undefined) => Promise<void>,
  ): Promise<void>
  /** Closes the database, after the stores. */
  close(): Promise<void>
}

/**
 * Chooses the place of the records, and changes nothing on disk.
 *
 * @throws QuorateError `INVALID_OPTIONS`, `NO_SPACE`, or `NOT_SUPPORTED` if `classic-level` is needed and cannot be loaded
 */
export async function recordsOf(options: StartOptions): Promise<HostRecords> {
  const { data, records, wording = PROGRAM_WORDING } = options
  if (records !== undefined && records !== 'memory' && records !== 'disk')
    throw invalid(`records must be 'memory' or 'disk', got ${JSON.stringify(records)}`)
  if (data === undefined || options.isVolatile === true) {
    if (records !== 'disk')
      return { open: (_, __, start) => start(undefined), close: () => Promise.resolve() }
    throw invalid(
      `${wording.option('records', 'disk')} needs a data directory and a durable storage: ${data === undefined ? 'pass data beside storage' : `remove ${wording.option('storage', 'memory')}`}`,
    )
  }
  const directory = join(data, idOf(options), 'records')
  const previous = hasLevelDatabase(directory) ? 'disk' : 'memory'
  const place = records ?? previous
  const specs = options.stores?.map((store) => specOf(store)) ?? []
  const names = specs.map(({ name }) => name)
  const hasRecords = specs.some(({ program }) => program.form === 'perKey')
  const isSwitch = place !== previous && (hasRecords || place === 'memory')
  if (isSwitch) checkConversionSpace(dirname(directory), place, 'records')
  const isUsed = place === 'disk' || previous === 'disk'
  const database = isUsed ? new LevelDatabase(directory, await loadLevel()) : undefined
  return {
    async open(cluster, logger, start) {
      await removeRemains(directory)
      try {
        if (place === 'memory' && database && cluster) await leave(cluster, database, logger)
        await start(place === 'disk' ? database : undefined)
        if (previous === 'disk' && place === 'disk' && database && cluster)
          await pairRemoved(cluster, database, names)
      } catch (error) {
        if (!isQuorateError(error)) throw error
        if (error.details['database'] === 'foreign') throw invalid(`${directory}: ${error.message}`)
        if (error.details['database'] !== 'missing') throw error
        throw invalid(
          `host ${idOf(options)} has its records in a database, but ${directory} is missing or empty: put it back. If it is lost, delete ${dirname(directory)}${options.storage ? ', empty the storage' : ''} and restart the host with ${wording.option('records', 'disk')}: it recovers from its peers. A store without other replicas needs a backup.`,
        )
      }
    },
    close: async () => database?.close(),
  }
}

/** Lets the host delete the records of a store that was removed from its options, once the store's shards are deleted. */
async function pairRemoved(
  cluster: Cluster,
  database: LevelDatabase,
  hosted: readonly string[],
): Promise<void> {
  for (const name of await storesOnDisk(cluster, database))
    if (!hosted.includes(name)) await StoreInDatabase.start(cluster, name, { database })?.ready
}

/** Converts all stores, also those whose definition the host no longer has. */
async function leave(cluster: Cluster, database: LevelDatabase, logger: Logger): Promise<void> {
  const names = await storesOnDisk(cluster, database)
  const leaving = names.map(
    async (name) => StoreInDatabase.start(cluster, name, { database, leaveDatabase: true })?.ready,
  )
  await Promise.allSettled(leaving)
  await Promise.all(leaving)
  await database.destroy().catch((error: unknown) => {
    const fields = { error, directory: database.location }
    logger.warn(fields, 'the records are in memory; delete the unused database')
  })
}
