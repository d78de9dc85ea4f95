// The PostgreSQL storage on a real server: the conformance suite, and stores that restart on it.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { storageConformance } from '@quorate/conformance/storage'
import { silentLogger, type HostStorage } from '@quorate/core'
import { closeAll } from '@quorate/core/internal'
import { Client } from 'pg'
import { openStore } from 'quorate'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { postgresStorage } from '../postgres/postgres-storage.ts'
import { findPostgres, startPostgres, type Postgres } from '../postgres/server.ts'

const isSkipped = findPostgres() === undefined && process.env.QUORATE_REQUIRE_TOOLS !== '1'
if (isSkipped) console.log('skipped: the PostgreSQL example needs the system package postgresql')

let server: Postgres
let schemas = 0

function storageIn(schema: string): HostStorage {
  const { connection, directory } = server
  return postgresStorage({ connection, schema, snapshots: join(directory, `${schema}.snapshots`) })
}

/** The server releases the lock of a dropped connection only after its running statement. */
async function locksReleased(): Promise<void> {
  const db = new Client(server.connection)
  await db.connect()
  const locks = "SELECT 1 FROM pg_locks WHERE locktype = 'advisory'"
  try {
    await expect.poll(async () => (await db.query(locks)).rowCount, { timeout: 30_000 }).toBe(0)
  } finally {
    await db.end()
  }
}

// The server comes from the system's package manager.
describe.skipIf(isSkipped)('PostgreSQL storage', () => {
  beforeAll(async () => {
    server = await startPostgres()
  }, 120_000)
  afterAll(() => server?.[Symbol.asyncDispose](), 120_000)

  storageConformance({
    name: 'conformance',
    test: { describe, it },
    crashKind: 'process-exit',
    async create() {
      const schema = `Check "${++schemas}"`
      const storages: HostStorage[] = []
      return {
        storage() {
          const storage = storageIn(schema)
          storages.push(storage)
          return storage
        },
        async crash() {
          await Promise.all(storages.map((one) => one.close({ signal: AbortSignal.abort() })))
          await locksReleased()
        },
        faults: [],
        inject: () => () => {},
        close: () => closeAll(storages),
      }
    },
  })

  it('a store fails when the server crashes, and restarts with every acknowledged write', async () => {
    const data = join(server.directory, 'store')
    const options = { data, shards: 2, host: { logger: silentLogger } }
    const keys = Array.from({ length: 200 }, (_, n) => `key/${n}`)
    {
      await using store = await openStore({ ...options, storage: storageIn('store') })
      await Promise.all(keys.map((key) => store.kv.put(key, key)))
      await server.crash()
      await expect(store.kv.put('late', '', { timeoutMs: 1_000 })).rejects.toHaveProperty('code')
      expect(await store.failed).toMatchObject({ code: 'STORAGE_FAILED' })
    }
    await using store = await openStore({ ...options, storage: storageIn('store') })
    expect((await store.kv.getMany(keys)).map((entry) => entry?.text())).toEqual(keys)
  })

  it('a role that owns only its schema opens a store, which stops when its idle connection ends', async () => {
    const admin = new Client(server.connection)
    await admin.connect()
    onTestFinished(() => admin.end())
    await admin.query('CREATE ROLE tenant LOGIN; CREATE SCHEMA own AUTHORIZATION tenant')
    using query = vi.spyOn(Client.prototype, 'query')
    const storage = postgresStorage({
      connection: { ...server.connection, user: 'tenant' },
      schema: 'own',
      snapshots: join(server.directory, 'own.snapshots'),
    })
    const data = join(server.directory, 'own')
    await using store = await openStore({
      data,
      shards: 1,
      host: { logger: silentLogger },
      storage,
    })
    await store.kv.put('key', 'value')
    // The server shows no keepalive settings on a Unix socket.
    expect(JSON.stringify(query.mock.calls)).toContain('SET tcp_keepalives_idle')
    await admin.query(
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'tenant'",
    )
    expect(await store.failed).toMatchObject({ code: 'STORAGE_FAILED' })
  })

  it('the example prints what its README shows', async () => {
    using log = vi.spyOn(console, 'log').mockImplementation(() => {})
    await import('../postgres/main.ts')
    const readme = readFileSync(new URL('../postgres/README.md', import.meta.url), 'utf8')
    expect(log.mock.calls.join('\n')).toBe(/```text\n(.*?)\n```/s.exec(readme)?.[1])
  })
})
