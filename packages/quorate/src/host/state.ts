// Decides where a host keeps its keys: the option `state`, or else where they are already.
import { dirname, join } from 'node:path'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { HostedKv, KvOptions } from '@quorate/kv'
import { createKv } from '@quorate/kv'
import type { ClassicLevel } from 'classic-level'
import { checkConversionSpace } from '../state/conversion-space.ts'
import { LevelDatabase, hasLevelDatabase, removeRemains } from '../state/level-database.ts'
import { idOf, invalid } from './checks.ts'
import type { StartOptions } from './start-options.ts'
import { isUsed } from './storage-pairing.ts'
import { PROGRAM_WORDING } from './wording.ts'

/** Where a host keeps its keys. */
export interface HostState {
  /** The options of the store, with the database if there is one. */
  readonly kv: StartOptions['kv']
  /** Creates the store, and deletes a database that the store has left. */
  createKv(options: KvOptions): Promise<HostedKv>
  /** Closes the database, after the store. */
  close(): Promise<void>
}

/**
 * Chooses the state of a host, and changes nothing on disk.
 *
 * @throws QuorateError `INVALID_OPTIONS`, `NO_SPACE`, or `NOT_SUPPORTED` if `classic-level` is needed and cannot be loaded
 */
export async function stateOf(options: StartOptions): Promise<HostState> {
  const { data, state, kv, wording = PROGRAM_WORDING } = options
  if (state !== undefined && state !== 'memory' && state !== 'disk')
    throw invalid(`state must be 'memory' or 'disk', got ${JSON.stringify(state)}`)
  if (state !== undefined && kv?.database !== undefined)
    throw invalid(
      'state and kv.database exclude each other: remove state to keep using your own database',
    )
  if (data === undefined || options.isVolatile === true || kv?.database !== undefined) {
    if (state !== 'disk')
      return {
        kv,
        createKv: kv?.database ? createKv : createWithoutDatabase,
        close: () => Promise.resolve(),
      }
    throw invalid(
      `${wording.option('state', 'disk')} needs a data directory and a durable storage: ${data === undefined ? 'pass data beside storage' : `remove ${wording.option('storage', 'memory')}`}`,
    )
  }
  const directory = join(data, idOf(options), 'state')
  const previous = hasLevelDatabase(directory) ? 'disk' : 'memory'
  const isSwitch = state !== undefined && state !== previous
  const hasLog = isUsed(dirname(directory))
  if (isSwitch) checkConversionSpace(dirname(directory), state)
  const isOnDisk = state === 'disk' || previous === 'disk'
  const database = isOnDisk ? new LevelDatabase(directory, await loadLevel()) : undefined
  const leaveDatabase = state === 'memory'
  return {
    kv: database ? { ...kv, database, leaveDatabase } : kv,
    async createKv(planned) {
      await removeRemains(directory)
      const created = await createKv(planned).catch((error: unknown) => {
        if (!isQuorateError(error) || error.details?.['database'] !== 'missing') throw error
        const own =
          wording === PROGRAM_WORDING
            ? ' If the host has used kv.database, pass that option again.'
            : ''
        throw invalid(
          `host ${idOf(options)} has its keys in a database, but ${directory} is missing or empty: put it back. If it is lost, delete ${join(data, idOf(options))}${options.storage ? ', empty the storage' : ''} and restart the host: it recovers from its peers. A store without other replicas needs a backup.${own}`,
        )
      })
      if (leaveDatabase) {
        await database?.destroy().catch((error: unknown) => {
          planned.host.logger.warn(
            { error, directory },
            'the keys are in memory; delete the unused database',
          )
        })
      }
      if (isSwitch && hasLog)
        planned.host.logger.warn({ from: previous, to: state }, 'the state mode has changed')
      return created
    },
    close: async () => database?.close(),
  }
}

async function createWithoutDatabase(planned: KvOptions): Promise<HostedKv> {
  return createKv(planned).catch((error: unknown) => {
    if (!isQuorateError(error) || error.details?.['database'] !== 'missing') throw error
    const message = `host ${planned.host.id} has its keys in a database: if it ran with state: 'disk', pass data instead of storage; otherwise pass kv.database again`
    throw new QuorateError(error.code, message, { cause: error, details: error.details })
  })
}

/** Loads the optional dependency `classic-level`. */
export async function loadLevel(): Promise<typeof ClassicLevel> {
  try {
    return (await import('classic-level')).ClassicLevel
  } catch (cause) {
    const [reason] = (cause as Error).message.trim().split('\n')
    const message = `on-disk state needs the optional dependency classic-level, which could not be loaded (${reason}): run "npm install classic-level" where quorate is installed, or reinstall quorate without --omit=optional; if the server is bundled, mark quorate as external`
    throw new QuorateError('NOT_SUPPORTED', message, { cause })
  }
}
