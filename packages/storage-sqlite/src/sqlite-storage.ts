// Combines the SQLite backend and snapshot files into a storage.
import { join, resolve } from 'node:path'
import type { HostStorage } from '@quorate/core'
import { QuorateError, rejectUnknownOptions } from '@quorate/core'
import { backendStorage } from '@quorate/storage-adapter'
import { snapshotFiles } from '@quorate/storage-adapter/files'
import { loadDriver } from './driver.ts'
import { SqliteBackend } from './sqlite-backend.ts'

/** Options of {@link sqliteStorage}. */
export interface SqliteStorageOptions {
  /** Free bytes below which the host refuses new data. Default 64 MiB. */
  readonly lowWaterBytes?: number | undefined
}

/** A storage on SQLite. */
export interface SqliteStorage extends HostStorage {
  /** The absolute path of its directory. */
  readonly directory: string
}

/**
 * The storage of one host, with its logs in `directory/log.sqlite` and its snapshots in `directory/sqlite-snapshots`.
 *
 * @throws QuorateError `INVALID_OPTIONS`, or `NOT_SUPPORTED` if there is no driver
 */
export function sqliteStorage(
  directory: string,
  options: SqliteStorageOptions = {},
): SqliteStorage {
  if (typeof directory !== 'string' || directory === '' || directory === ':memory:')
    throw new QuorateError(
      'INVALID_OPTIONS',
      "sqliteStorage: directory must be a path, such as './data'",
    )
  rejectUnknownOptions(options, ['lowWaterBytes'], 'sqliteStorage')
  const storage = backendStorage({
    log: new SqliteBackend(resolve(directory), loadDriver()),
    snapshots: snapshotFiles(join(directory, 'sqlite-snapshots')),
    ...options,
  })
  return Object.assign(storage, { directory: resolve(directory) })
}
