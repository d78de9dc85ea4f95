// SQLite storage against the operating system: a full disk, a failing fsync, a second process, and another storage's files.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { fsStorage } from '@quorate/storage-fs'
import { sqliteStorage } from '@quorate/storage-sqlite'
import { RAFT, entry, opened, writeSnapshot } from '@quorate/test-support/storage/samples'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { mountVolume, resizeVolume } from '@quorate/test-support/system/volumes'
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { CLI, runCommand } from '../support/processes.ts'

const lacksStrace =
  spawnSync('strace', ['-V']).status !== 0 && process.env['QUORATE_REQUIRE_TOOLS'] !== '1'
const part = (name: string): string =>
  JSON.stringify(new URL(`parts/${name}.js`, pathToFileURL(CLI)))

/** Writes a snapshot and ten batches, and prints the outcome of each batch. */
const WRITER = `
  import { membershipOf, noMetrics, silentLogger, systemClock } from ${part('core')}
  import { sqliteStorage } from ${part('storage-sqlite')}
  const storage = sqliteStorage(process.argv[1])
  await storage.open({ cluster: 'test', host: 'a', clock: systemClock(), logger: silentLogger, metrics: noMetrics })
  const log = storage.group('g', { name: 'raft', format: 1 })
  await (await log.snapshotWriter({ index: 1, epoch: 1, membership: membershipOf({ voters: ['a'] }) })).finish()
  for (let seq = 1; seq <= 10; seq++)
    console.log(await log.write({ seq, append: [], hardState: Uint8Array.of(seq) }).then(() => 'ok', ({ code }) => code))`

let directory: string
const writer = (): string[] => ['--input-type=module', '-e', WRITER, directory]
const traced = (...flags: string[]): { stdout: string; stderr: string } =>
  spawnSync('strace', ['-fy', '--trace=fsync,fdatasync', ...flags, process.execPath, ...writer()], {
    encoding: 'utf8',
  })

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'quorate-sqlite-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
})

// Skipped without a driver.
describe.skipIf(!hasSqlite)('SQLite storage', () => {
  it('rejects writes with NO_SPACE on a full disk, and continues after it is enlarged', async (context) => {
    const volume = mountVolume(context, 1)
    const storage = await opened(sqliteStorage(volume))
    const log = storage.group('g', RAFT)
    const large = { seq: 2, append: [entry(2, 3e6)] }
    expect(storage.spaceLow).toBe(true)
    await log.write({ seq: 1, append: [entry(1)] })
    await expect(writeSnapshot(log, 1, 2e6)).rejects.toMatchObject({ code: 'NO_SPACE' })
    await expect(log.write(large)).rejects.toMatchObject({ code: 'NO_SPACE' })
    resizeVolume(volume, 100)
    await log.write(large)
    storage.space?.measure()
    expect(storage.spaceLow).toBe(false)
    await storage.close()
    expect((await (await opened(sqliteStorage(volume))).group('g', RAFT).load()).lastIndex).toBe(2)
  })

  // Needs strace.
  it.skipIf(lacksStrace)('acknowledges nothing after one failed fsync', () => {
    const { stdout } = traced(
      '-P',
      join(directory, 'log.sqlite-wal'),
      '--inject=fsync,fdatasync:error=EIO:when=6',
    )
    expect(stdout).toMatch(/^(ok\n){1,4}(STORAGE_FAILED\n){6,}$/)
  })

  // Needs strace.
  it.skipIf(lacksStrace)('syncs a snapshot, its directory, and then each commit', () => {
    expect(traced().stderr).toMatch(
      /\.snapshot>.*\n.*sqlite-snapshots>.*\n(.*log\.sqlite-wal>.*\n){10}/,
    )
  })

  it('refuses a second process, also after a refused open in its own', async () => {
    await (await opened(sqliteStorage(directory))).close()
    await opened(sqliteStorage(directory))
    await expect(opened(sqliteStorage(directory))).rejects.toMatchObject({ code: 'STORAGE_LOCKED' })
    expect(() => execFileSync(process.execPath, writer(), { stdio: 'pipe' })).toThrow(
      'STORAGE_LOCKED',
    )
  })

  it('refuses a directory of fsStorage', async () => {
    await (await opened(fsStorage(directory))).close()
    await expect(opened(sqliteStorage(directory))).rejects.toThrow('holds the data of fsStorage')
  })

  it('is refused by fsStorage and its offline commands', async () => {
    await (await opened(sqliteStorage(directory))).close()
    const before = readdirSync(directory)
    expect(() => fsStorage(directory)).toThrow('holds the data of sqliteStorage')
    expect(await runCommand('store', 'repair', directory, '--yes')).toMatchObject({
      code: 2,
      err: expect.stringContaining('reads only storage-fs'),
    })
    expect(readdirSync(directory)).toEqual(before)
  })
})
