// The choice of a driver, and files that are foreign, damaged or no longer needed.
import {
  cpSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { isBuiltin } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RAFT, entry, opened } from '@quorate/test-support/storage/samples'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { loadDriver } from '../src/driver.ts'
import { sqliteDriver, sqliteStorage } from '../src/index.ts'

let directory: string
let file: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'quorate sqlite ü?#-'))
  file = join(directory, 'log.sqlite')
  onTestFinished(() => rmSync(directory, { recursive: true }))
})

function execute(sql: string): void {
  const database = new (loadDriver().Database)(file)
  database.exec(sql)
  database.close()
}

function overwrite(path: string, start: number, length: number): void {
  writeFileSync(path, readFileSync(path).fill(0xee, start, start + length))
}

/** Leaves the files of a host that was closed, or killed, after three writes. */
async function populate(end: 'closed' | 'killed'): Promise<void> {
  const storage = await opened(sqliteStorage(join(directory, 'original')))
  const log = storage.group('g', RAFT)
  for (const seq of [1, 2, 3]) await log.write({ seq, append: [entry(seq, 20_000)] })
  if (end === 'closed') await storage.close()
  cpSync(storage.directory, directory, { recursive: true })
}

it.each([
  [undefined, 'is not installed'],
  ['13.0.0', 'has the unsupported version 13.0.0'],
  ['12.0.0', 'is not built'],
])('names the remedy if better-sqlite3 %s cannot be used', (version, problem) => {
  const load = (name: string): unknown => {
    if (name === 'node:sqlite') return undefined
    if (name.endsWith('package.json') && version !== undefined) return { version }
    throw new Error('not found')
  }
  const message = expect.stringMatching(`${problem}.*npm install better-sqlite3@12`)
  expect(() => loadDriver(load)).toThrow(
    expect.objectContaining({ code: 'NOT_SUPPORTED', message }),
  )
})

it('refuses an invalid directory and unknown options', () => {
  for (const path of ['', ':memory:', undefined])
    expect(() => sqliteStorage(path as string)).toThrow('directory must be a path')
  expect(() => sqliteStorage(directory, { lowWaterByte: 1 } as never)).toThrow('"lowWaterBytes"')
})

// Skipped without a driver.
describe.skipIf(!hasSqlite)('sqliteStorage', () => {
  it('prefers node:sqlite', () => {
    expect(sqliteDriver()).toBe(isBuiltin('node:sqlite') ? 'node:sqlite' : 'better-sqlite3')
  })

  it.each<[string, () => void]>([
    ['not a database', () => writeFileSync(file, 'name,city\n'.repeat(100))],
    ['another application', () => execute('CREATE TABLE users (name)')],
  ])('leaves a foreign file unchanged, and reports "%s"', async (text, create) => {
    create()
    const before = readFileSync(file)
    await expect(opened(sqliteStorage(directory))).rejects.toMatchObject({
      code: 'STORAGE_CORRUPT',
      message: expect.stringContaining(text),
    })
    expect(readFileSync(file).equals(before)).toBe(true)
  })

  it.each<[string, 'closed' | 'killed', () => void]>([
    ['a damaged page', 'closed', () => overwrite(file, 8_192, 4_096)],
    [
      'a damaged payload',
      'closed',
      () => overwrite(file, readFileSync(file).indexOf(entry(2, 3_900).payload), 1),
    ],
    ['a truncated database', 'closed', () => truncateSync(file, 30_000)],
    ['a deleted database', 'closed', () => rmSync(file)],
    ['a damaged write-ahead log', 'killed', () => overwrite(`${file}-wal`, 70_000, 8)],
    ['a deleted write-ahead log', 'killed', () => rmSync(`${file}-wal`)],
  ])('refuses %s at every start', async (_name, end, damage) => {
    await populate(end)
    damage()
    for (let start = 0; start < 2; start++)
      await expect(opened(sqliteStorage(directory))).rejects.toMatchObject({
        code: 'STORAGE_CORRUPT',
        message: expect.stringContaining('rejoin'),
      })
  })

  it('refuses a newer schema', async () => {
    await populate('closed')
    execute('PRAGMA user_version = 2')
    await expect(opened(sqliteStorage(directory))).rejects.toMatchObject({
      code: 'STORAGE_VERSION_MISMATCH',
    })
  })

  // Windows has no file modes.
  it.skipIf(process.platform === 'win32')('hides its files from other users', async () => {
    await opened(sqliteStorage(directory))
    expect([file, `${file}-wal`].map((path) => statSync(path).mode & 0o777)).toEqual([0o600, 0o600])
  })

  it('shrinks the database after entries are deleted', async () => {
    const storage = await opened(sqliteStorage(directory))
    const log = storage.group('g', RAFT)
    await log.write({ seq: 1, append: [entry(1, 5e6)] })
    await log.write({ seq: 2, append: [], truncateFrom: 1 })
    expect(statSync(file).size).toBeGreaterThan(5e6)
    await storage.space?.reclaim()
    expect(statSync(file).size).toBeLessThan(1e6)
  })
})
