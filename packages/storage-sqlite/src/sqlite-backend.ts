// The log backend on SQLite: a table of entries, a table of states, and one fsync per transaction.
// It runs on the main thread, so that it stays a short example of a backend.
import { chmodSync, existsSync, mkdirSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { QuorateError, defined } from '@quorate/core'
import { volumeSpace } from '@quorate/core/internal'
import type { LogBackend } from '@quorate/storage-adapter'
import { CommitCount } from './commit-count.ts'
import type { Database, Driver, Statement } from './driver.ts'
import { typedError } from './driver.ts'

/** "Quor" in ASCII. */
const APPLICATION_ID = 0x51_75_6f_72
const SCHEMA_VERSION = 1
const SCHEMA = `
  PRAGMA auto_vacuum = INCREMENTAL;
  VACUUM;
  BEGIN;
  PRAGMA application_id = ${APPLICATION_ID};
  PRAGMA user_version = ${SCHEMA_VERSION};
  CREATE TABLE entries (grp TEXT, idx INTEGER, entry BLOB NOT NULL, PRIMARY KEY (grp, idx));
  CREATE TABLE states (key TEXT PRIMARY KEY, state BLOB NOT NULL) WITHOUT ROWID;
  CREATE TABLE commits AS SELECT 0 AS count;
  COMMIT`

/** The logs of one host in `directory/log.sqlite`. */
export class SqliteBackend implements LogBackend {
  readonly #directory: string
  readonly #path: string
  readonly #driver: Driver
  readonly #statements = new Map<string, Statement>()
  #database: Database | undefined
  #commits: CommitCount | undefined

  constructor(directory: string, driver: Driver) {
    this.#directory = directory
    this.#path = join(directory, 'log.sqlite')
    this.#driver = driver
  }

  open(): void {
    if (['log', 'meta'].every((name) => existsSync(join(this.#directory, name))))
      throw new QuorateError(
        'INVALID_OPTIONS',
        `${this.#directory} holds the data of fsStorage: open it with that storage. To swap the storage, let one host at a time rejoin from an empty directory; a host without other replicas needs a backup and a restore`,
        { details: { mismatch: 'files' } },
      )
    this.#typed(() => mkdirSync(this.#directory, { recursive: true, mode: 0o700 }))
    this.#database = this.#typed(() => new this.#driver.Database(this.#path))
    // In this mode, the lock of the first transaction is held until the connection closes.
    this.#exec(
      'PRAGMA busy_timeout = 0; PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE; ROLLBACK',
    )
    this.#exec('PRAGMA synchronous = FULL; PRAGMA fullfsync = ON')
    if (this.#number('SELECT count(*) FROM sqlite_schema') === 0) {
      this.#typed(() => chmodSync(this.#path, 0o600))
      this.#exec(SCHEMA)
    }
    if (this.#number('PRAGMA application_id') !== APPLICATION_ID)
      throw new QuorateError(
        'STORAGE_CORRUPT',
        `${this.#path} is the database of another application: use another directory`,
      )
    const version = this.#number('PRAGMA user_version')
    if (version !== SCHEMA_VERSION)
      throw new QuorateError(
        'STORAGE_VERSION_MISMATCH',
        `${this.#path} has schema version ${version}, not ${SCHEMA_VERSION}: use the release that wrote it`,
      )
    this.#exec('PRAGMA journal_mode = WAL; PRAGMA journal_size_limit = 8388608')
    this.#commits = this.#typed(() => new CommitCount(this.#path))
    this.#commits.check(this.#number('SELECT count FROM commits'))
  }

  readStates(): [string, Uint8Array][] {
    const rows = this.#all('SELECT key, state FROM states')
    return rows.map(({ key, state }) => [key as string, state as Uint8Array])
  }

  read(group: string, first: number, last: number): Uint8Array[] {
    const sql = 'SELECT entry FROM entries WHERE grp = ? AND idx BETWEEN ? AND ? ORDER BY idx'
    return this.#all(sql, group, first, last).map(({ entry }) => entry as Uint8Array)
  }

  async transaction(write: () => Promise<void>): Promise<void> {
    this.#run('BEGIN')
    try {
      await write()
      const count = this.#number('UPDATE commits SET count = count + 1 RETURNING count')
      this.#run('COMMIT')
      this.#commits?.record(count)
    } catch (error) {
      try {
        this.#run('ROLLBACK')
      } catch {
        // SQLite has rolled back by itself. Otherwise the next BEGIN fails, which stops the storage.
      }
      throw error
    }
  }

  append(group: string, first: number, entries: readonly Uint8Array[]): void {
    for (const [at, entry] of entries.entries())
      this.#run('INSERT INTO entries VALUES (?, ?, ?)', group, first + at, entry)
  }

  truncate(group: string, first: number, last: number): void {
    this.#run('DELETE FROM entries WHERE grp = ? AND idx BETWEEN ? AND ?', group, first, last)
  }

  writeState(key: string, state: Uint8Array | undefined): void {
    if (state === undefined) this.#run('DELETE FROM states WHERE key = ?', key)
    else this.#run('REPLACE INTO states VALUES (?, ?)', key, state)
  }

  close(): void {
    this.#database?.close()
    this.#commits?.close()
  }

  freeBytes(): number {
    return volumeSpace(this.#directory, statfsSync(this.#directory)).freeBytes
  }

  reclaim(): void {
    // In pages of 4 KiB. The file shrinks at the checkpoint.
    if (this.#number('PRAGMA freelist_count') > 256)
      this.#exec('PRAGMA incremental_vacuum(2048); PRAGMA wal_checkpoint')
  }

  #exec(sql: string): void {
    this.#typed(() => defined(this.#database, 'the database is open').exec(sql))
  }

  #run(sql: string, ...values: unknown[]): void {
    this.#typed(() => this.#prepare(sql).run(...values))
  }

  #all(sql: string, ...values: unknown[]): Record<string, unknown>[] {
    return this.#typed(() => this.#prepare(sql).all(...values))
  }

  #number(sql: string): number {
    return Number(Object.values(this.#all(sql)[0] ?? {})[0])
  }

  #prepare(sql: string): Statement {
    const statement =
      this.#statements.get(sql) ?? defined(this.#database, 'the database is open').prepare(sql)
    this.#statements.set(sql, statement)
    return statement
  }

  #typed<T>(call: () => T): T {
    try {
      return call()
    } catch (error) {
      throw typedError(this.#path, error)
    }
  }
}
