// The same four calls on an embedded Quorate host, LMDB and SQLite. Every store syncs a write before it returns.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { open } from 'lmdb'
import { openStore } from 'quorate'

export const PREFIX = 'user/'
export const PAGE_KEYS = 20
export const VALUE_BYTES = 256

/** A store in this process. A call may return a promise. */
export interface EmbeddedStore {
  readonly name: string
  fill(keys: readonly string[]): unknown
  get(key: string): unknown
  put(key: string): unknown
  /** The entries after a key. */
  page(after: string): unknown[] | Promise<unknown[]>
  /** Reads and writes two keys in one transaction. */
  transfer(from: string, to: string): unknown
  stop(): Promise<unknown>
}

/** The part of `better-sqlite3` that is used here. */
interface Sqlite {
  exec(sql: string): void
  prepare(
    sql: string,
  ): Record<'get' | 'run', (...values: unknown[]) => unknown> & { all(key: string): unknown[] }
  transaction<Body>(body: Body): Body
  close(): void
}

let valuesMade = 0

/** Each value differs, because SQLite does not sync a write that changes nothing. */
function newValue(): Buffer {
  const value = Buffer.allocUnsafe(VALUE_BYTES).fill('a')
  value.writeUInt32LE(valuesMade++)
  return value
}

export async function openQuorate(data: string, shards: number | 'auto'): Promise<EmbeddedStore> {
  const store = await openStore({ data, shards })
  const { kv } = store
  return {
    name: `quorate (${shards} shards)`,
    fill: (keys) => Promise.all(keys.map((key) => kv.put(key, newValue()))),
    get: (key) => kv.get(key),
    put: (key) => kv.put(key, newValue()),
    async page(after) {
      const entries: unknown[] = []
      for await (const entry of kv.scan({ prefix: PREFIX, after, limit: PAGE_KEYS }))
        entries.push(entry)
      return entries
    },
    transfer: (...keys) =>
      kv.atomically(async (tx) => {
        await Promise.all(keys.map((key) => tx.get(key)))
        for (const key of keys) tx.put(key, newValue())
      }),
    stop: () => store.close(),
  }
}

export function openLmdb(path: string): Promise<EmbeddedStore> {
  const database = open<Buffer, string>({
    path,
    noSubdir: false,
    encoding: 'binary',
    overlappingSync: false,
  })
  const rewrite = (keys: readonly string[]): Promise<void> =>
    database.transaction(() => {
      for (const key of keys) database.get(key)
      for (const key of keys) database.putSync(key, newValue())
    })
  return Promise.resolve({
    name: 'LMDB',
    fill: rewrite,
    get: (key) => database.get(key),
    put: (key) => database.put(key, newValue()),
    page: (start) => [...database.getRange({ start, offset: 1, limit: PAGE_KEYS })],
    transfer: (...keys) => rewrite(keys),
    stop: () => database.close(),
  })
}

export function openSqlite(directory: string): Promise<EmbeddedStore> {
  const Database = createRequire(import.meta.url)('better-sqlite3') as new (path: string) => Sqlite
  const database = new Database(join(directory, 'bench.db'))
  database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL')
  database.exec('CREATE TABLE entries (key TEXT PRIMARY KEY, value BLOB) WITHOUT ROWID')
  const select = database.prepare('SELECT value FROM entries WHERE key = ?')
  const replace = database.prepare('REPLACE INTO entries VALUES (?, ?)')
  const page = database.prepare(
    `SELECT key, value FROM entries WHERE key > ? ORDER BY key LIMIT ${PAGE_KEYS}`,
  )
  const rewrite = database.transaction((keys: readonly string[]): void => {
    for (const key of keys) select.get(key)
    for (const key of keys) replace.run(key, newValue())
  })
  return Promise.resolve({
    name: 'SQLite',
    fill: rewrite,
    get: (key) => select.get(key),
    put: (key) => replace.run(key, newValue()),
    page: (after) => page.all(after),
    transfer: (...keys) => rewrite(keys),
    stop: () => Promise.resolve(database.close()),
  })
}
