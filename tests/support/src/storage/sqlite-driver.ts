// Whether the tests of SQLite storage can run. Without a driver they are skipped, and fail in CI.
import { sqliteDriver } from '../../../../packages/storage-sqlite/src/index.ts'

function findDriver(): boolean {
  try {
    sqliteDriver()
    return true
  } catch (error) {
    if (process.env['QUORATE_REQUIRE_TOOLS'] === '1') throw error
    process.stderr.write(`Skipping SQLite tests. ${(error as Error).message}\n`)
    return false
  }
}

export const hasSqlite: boolean = findDriver()
