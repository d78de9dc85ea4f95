// Finds a SQLite driver, and translates its errors.
import type { ErrorCode } from '@quorate/core'
import { QuorateError, isQuorateError, systemCode } from '@quorate/core'

/** The name of a supported driver. */
export type SqliteDriver = 'node:sqlite' | 'better-sqlite3'

/** A prepared statement of either driver. */
export interface Statement {
  run(...values: unknown[]): unknown
  all(...values: unknown[]): Record<string, unknown>[]
}

/** A connection of either driver. */
export interface Database {
  exec(sql: string): unknown
  prepare(sql: string): Statement
  close(): unknown
}

/** A loaded driver. */
export interface Driver {
  readonly name: SqliteDriver
  readonly Database: new (path: string) => Database
}

/**
 * Returns the driver that `sqliteStorage` uses: `node:sqlite` if Node has it, otherwise
 * `better-sqlite3`.
 *
 * @throws `NOT_SUPPORTED` if neither driver works. The message gives the remedy.
 *
 * @example
 * ```ts
 * import { sqliteDriver } from '@quorate/storage-sqlite'
 *
 * console.log(`SQLite driver: ${sqliteDriver()}`)
 * ```
 */
export function sqliteDriver(): SqliteDriver {
  return loadDriver().name
}

/** Loads the first driver that works. */
export function loadDriver(load: (name: string) => unknown = loadModule): Driver {
  const builtin = load('node:sqlite') as { DatabaseSync: Driver['Database'] } | undefined
  if (builtin !== undefined) return { name: 'node:sqlite', Database: builtin.DatabaseSync }
  let problem = 'is not installed'
  let cause: unknown
  try {
    const { version } = load('better-sqlite3/package.json') as { version: string }
    problem = `has the unsupported version ${version}`
    // Version 13 crashes the process on Node 20.
    if (version.startsWith('12.')) {
      problem = 'is not built for this Node version'
      const Database = load('better-sqlite3') as Driver['Database']
      // The first connection loads the native addon.
      new Database(':memory:').close()
      return { name: 'better-sqlite3', Database }
    }
  } catch (error) {
    cause = error
  }
  throw new QuorateError(
    'NOT_SUPPORTED',
    `SQLite storage needs a driver: Node ${process.versions.node} has no node:sqlite, and better-sqlite3 ${problem}. Use Node 22.13 or later, or run "npm install better-sqlite3@12 && npm rebuild better-sqlite3" in the project that has Quorate installed (for a global install, add --global to both commands; in a clone of Quorate: "npm run setup:sqlite")`,
    { cause },
  )
}

/** Loads a module at run time, so that bundlers do not require the optional driver. */
function loadModule(name: string): unknown {
  if (name.startsWith('node:')) return process.getBuiltinModule(name)
  return process.getBuiltinModule('node:module').createRequire(import.meta.url)(name)
}

/** The remedy for lost or damaged data. */
export const REPLACE_DATA = "move this host's data away and rejoin the cluster, or restore a backup"

/** `node:sqlite` reports result codes by number, and `better-sqlite3` by name. */
const ERRORS: readonly (readonly [number, RegExp, ErrorCode, remedy: string])[] = [
  [
    5,
    /^SQLITE_BUSY/,
    'STORAGE_LOCKED',
    'stop the process that uses it, or use another directory. If a restart overlaps the old process, as with pm2 reload, see docs/operate/deployment.md#pm2-and-overlapping-restarts',
  ],
  [11, /^SQLITE_CORRUPT/, 'STORAGE_CORRUPT', REPLACE_DATA],
  [13, /^(SQLITE_FULL|ENOSPC|EDQUOT)/, 'NO_SPACE', 'free space or enlarge the volume'],
  [26, /^SQLITE_NOTADB/, 'STORAGE_CORRUPT', REPLACE_DATA],
]

/** Gives an error of SQLite or the file system a code and a remedy. */
export function typedError(path: string, cause: unknown): QuorateError {
  if (isQuorateError(cause)) return cause
  const { errcode = 0, message } = cause as Error & { errcode?: number }
  const [, , code = 'STORAGE_FAILED', remedy = 'check the file, its permissions and the disk'] =
    ERRORS.find(([number, name]) => number === (errcode & 0xff) || name.test(systemCode(cause))) ??
    []
  return new QuorateError(code, `${path}: ${message}; ${remedy}`, { cause })
}
