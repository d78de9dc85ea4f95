// The storage suite on real SQLite files, with the driver of this Node version.
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StorageDisk } from '@quorate/conformance/storage'
import { storageConformance } from '@quorate/conformance/storage'
import type { HostStorage } from '@quorate/core'
import { closeAll } from '@quorate/core/internal'
import { backendStorage } from '@quorate/storage-adapter'
import { snapshotFiles } from '@quorate/storage-adapter/files'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { describe, it } from 'vitest'
import type { Database } from '../src/driver.ts'
import { loadDriver } from '../src/driver.ts'
import { SqliteBackend } from '../src/sqlite-backend.ts'

/** The statements that cause and heal each fault. */
const FAULTS = {
  full: ['PRAGMA max_page_count = 1', 'PRAGMA max_page_count = 1000000'],
  failing: ['PRAGMA query_only = ON', 'PRAGMA query_only = OFF'],
} as const

async function create(): Promise<StorageDisk> {
  const root = mkdtempSync(join(tmpdir(), 'quorate-sqlite-'))
  const storages: HostStorage[] = []
  const connections: Database[] = []
  const driver = loadDriver()
  const observed = new Proxy(driver.Database, {
    construct(Real, [path]: [string]) {
      const connection = new Real(path)
      connections.push(connection)
      return connection
    },
  })
  let crashes = 0
  return {
    storage() {
      const directory = join(root, `${crashes}`)
      const log = new SqliteBackend(directory, { ...driver, Database: observed })
      const storage = backendStorage({
        log,
        snapshots: snapshotFiles(join(directory, 'snapshots')),
      })
      storages.push(storage)
      return storage
    },
    // The copy has a write-ahead log that was not checkpointed, as after kill -9.
    crash: async () =>
      cpSync(join(root, `${crashes}`), join(root, `${++crashes}`), { recursive: true }),
    faults: ['no-space', 'sync'],
    inject(fault) {
      const [cause, heal] = fault === 'no-space' ? FAULTS.full : FAULTS.failing
      connections.at(-1)?.exec(cause)
      return () => void connections.at(-1)?.exec(heal)
    },
    async close() {
      await closeAll(storages)
      rmSync(root, { recursive: true })
    },
  }
}

// Skipped without a driver.
describe.skipIf(!hasSqlite)('SQLite', () => {
  storageConformance({
    name: 'conformance',
    test: { describe, it },
    create,
    crashKind: 'process-exit',
  })
})
