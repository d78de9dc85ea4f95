// Combines the SQLite backend and snapshot files into a storage.
import { join, resolve } from 'node:path'
import type { HostStorage } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { rejectUnknownOptions } from '@quorate/core/internal'
import { backendStorage } from '@quorate/storage-adapter'
import { snapshotFiles } from '@quorate/storage-adapter/files'
import { loadDriver } from './driver.ts'
import { SqliteBackend } from './sqlite-backend.ts'

/** Options of {@link sqliteStorage}. */
export interface SqliteStorageOptions {
  /**
   * Free disk space below which the host refuses new data, in bytes.
   *
   * @defaultValue `67_108_864` (64 MiB)
   */
  readonly lowWaterBytes?: number | undefined
}

/** A storage that keeps one host's logs in a SQLite database. */
export interface SqliteStorage extends HostStorage {
  /** Absolute path of the data directory. */
  readonly directory: string
}

/**
 * Creates a durable storage that keeps one host's logs in SQLite.
 *
 * Requires `node:sqlite` (Node 22.13 or later) or `better-sqlite3` 12.
 *
 * @param directory Data directory. Logs are stored in `log.sqlite`, and snapshots in
 *   `sqlite-snapshots`.
 * @throws `INVALID_OPTIONS` if `directory` is empty or `':memory:'`, or an option is unknown or
 *   invalid.
 * @throws `NOT_SUPPORTED` if no SQLite driver is available.
 *
 * @example
 * ```ts
 * import { createHost } from '@quorate/runtime'
 * import { sqliteStorage } from '@quorate/storage-sqlite'
 * import { webSockets } from '@quorate/transport-ws'
 *
 * const host = await createHost({
 *   id: 'a',
 *   storage: sqliteStorage('./data/a'),
 *   transport: webSockets({ listen: 7001 }),
 * })
 * ```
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
