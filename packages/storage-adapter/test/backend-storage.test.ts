// What the adapter adds to the storage contract: group commit, damage detection, snapshot retention and free space.
import { readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { QuorateError, crc32c, encodeUtf8 } from '@quorate/core'
import {
  RAFT,
  entry,
  opened,
  snapshotLength,
  writeSnapshot,
} from '@quorate/test-support/storage/samples'
import { eventually } from '@quorate/test-support/time/eventually'
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { snapshotFiles } from '../src/files.ts'
import { backendStorage } from '../src/index.ts'
import { MemoryDatabase } from './support/memory-database.ts'

let database: MemoryDatabase
const files = (): string[] =>
  readdirSync(database.directory).map((name) => join(database.directory, name))
const firstBatch = { seq: 1, append: [entry(1), entry(2)] }

beforeEach(() => {
  database = new MemoryDatabase()
  onTestFinished(() => database.close())
})

describe('commits', () => {
  it('combine the batches of all groups', async () => {
    const storage = await opened(database.storage())
    const logs = ['a', 'b', 'c'].map((id) => storage.group(id, RAFT))
    database.commits = 0
    await Promise.all(
      logs.flatMap((log) => [1, 2].map((seq) => log.write({ seq, append: [entry(seq)] }))),
    )
    expect(database.commits).toBe(1)
  })

  it('store a small batch when that of another group does not fit', async () => {
    const storage = await opened(database.storage())
    database.beforeCommit = (rows) => {
      if (rows.has('large/1')) throw new QuorateError('NO_SPACE', 'full')
    }
    const writes = ['large', 'small'].map((id) => storage.group(id, RAFT).write(firstBatch))
    expect(await Promise.allSettled(writes)).toMatchObject([
      { reason: { code: 'NO_SPACE' } },
      { status: 'fulfilled' },
    ])
    await storage.close()
    expect((await opened(database.storage())).groups()).toMatchObject([{ id: 'small' }])
  })

  it('refuse a batch that arrives while its predecessor finds the disk full', async () => {
    const log = (await opened(database.storage())).group('g', RAFT)
    let second: Promise<unknown> | undefined
    database.beforeCommit = () => {
      database.beforeCommit = undefined
      second = log.write({ seq: 2, append: [entry(3)] }).catch((error: unknown) => error)
      throw new QuorateError('NO_SPACE', 'full')
    }
    await expect(log.write(firstBatch)).rejects.toMatchObject({ code: 'NO_SPACE' })
    expect(await second).toMatchObject({ code: 'NO_SPACE' })
    await log.write(firstBatch)
  })

  it('fail if the backend does not await write()', async () => {
    await expect(opened(database.storage({ transaction: async () => {} }))).rejects.toThrow(
      'must await write()',
    )
  })

  it('do not delay an aborted close', async () => {
    const storage = await opened(database.storage())
    let resume: (() => void) | undefined
    database.beforeCommit = () => new Promise((resolve) => (resume = resolve))
    const write = storage.group('g', RAFT).write(firstBatch)
    await eventually(() => resume)
    const abort = new AbortController()
    const closing = storage.close({ signal: abort.signal })
    abort.abort()
    await closing
    resume?.()
    await expect(write).rejects.toMatchObject({ code: 'ABORTED' })
  })
})

describe('open', () => {
  const row = (key: string): Uint8Array => database.rows.get(key)!

  it.each<[string, () => unknown]>([
    ['a damaged entry', () => row('g/1').fill(9, -1)],
    ['a missing last entry', () => database.rows.delete('g/2')],
    ['an entry at another index', () => database.rows.set('g/1', row('g/2'))],
    ['an entry of another group', () => database.rows.set('g/1', row('h/1'))],
    ['a damaged state', () => row('g').fill(9, 6, 7)],
    ['a missing group state', () => database.rows.delete('g')],
    ['a missing host state', () => database.rows.delete('.host')],
    ['a missing snapshot', () => rmSync(files()[0]!)],
    ['snapshots without their database', () => database.rows.clear()],
  ])('refuses %s, changes nothing and releases the lock', async (_name, damage) => {
    const storage = await opened(database.storage())
    const log = storage.group('g', RAFT)
    await log.write({ ...firstBatch, snapshot: await writeSnapshot(log, 1) })
    await storage.group('h', RAFT).write(firstBatch)
    await storage.close()
    damage()
    const before = [files(), database.commits]
    await expect(opened(database.storage())).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    expect([files(), database.commits]).toEqual(before)
    expect(database.owner).toBeUndefined()
  })

  it('refuses a newer record format', async () => {
    await (await opened(database.storage())).close()
    const record = row('.host').fill(2, 4, 5)
    new DataView(record.buffer).setUint32(0, crc32c(record, crc32c(encodeUtf8('.host')), 4), true)
    await expect(opened(database.storage())).rejects.toMatchObject({
      code: 'STORAGE_VERSION_MISMATCH',
    })
  })

  it('releases the backend if the storage is closed meanwhile', async () => {
    const storage = database.storage()
    const outcomes = await Promise.allSettled([opened(storage), storage.close()])
    expect(outcomes).toMatchObject([{ reason: { code: 'CLOSED' } }, { status: 'fulfilled' }])
    expect(database.owner).toBeUndefined()
  })
})

describe('snapshots', () => {
  it('are deleted once replaced twice, discarded, unnamed at a restart, or dropped', async () => {
    const storage = await opened(database.storage())
    const log = storage.group('g', RAFT)
    for (const seq of [1, 2, 3])
      await log.write({ seq, append: [], snapshot: await writeSnapshot(log, seq) })
    log.discardSnapshot?.((await writeSnapshot(log, 4)).id)
    expect(log.usage?.()).toEqual({ bytes: 20, fallbackBytes: 10 })
    await log.dropFallback?.()
    expect(files()).toHaveLength(1)
    await writeSnapshot(log, 5)
    await storage.close()
    const next = await opened(database.storage())
    expect(files()).toHaveLength(1)
    await next.drop('g')
    expect([files(), [...database.rows.keys()]]).toEqual([[], ['.host']])
  })

  it('are kept if a pending or failed commit names them', async () => {
    const storage = await opened(database.storage())
    const log = storage.group('g', RAFT)
    const snapshot = await writeSnapshot(log, 1)
    database.beforeCommit = (rows) => {
      log.discardSnapshot?.(snapshot.id)
      database.rows = rows
      database.beforeCommit = undefined
      throw new Error('the response to COMMIT was lost')
    }
    await expect(log.write({ ...firstBatch, snapshot })).rejects.toThrow('COMMIT was lost')
    await log.close()
    await storage.close()
    expect(
      await snapshotLength((await opened(database.storage())).group('g', RAFT), snapshot.id),
    ).toBe(10)
  })

  it.each<[string, (bytes: Buffer) => Buffer]>([
    ['damaged', (bytes) => bytes.fill(9, 300_000, 300_001)],
    ['truncated', (bytes) => bytes.subarray(0, 400_000)],
    ['reordered', (bytes) => bytes.copyWithin(262_148, 0, 262_148)],
  ])('are refused if %s, and repaired by writing them again', async (_name, damage) => {
    const storage = await opened(database.storage())
    const log = storage.group('g', RAFT)
    const snapshot = await writeSnapshot(log, 1, 524_288)
    await log.write({ ...firstBatch, snapshot })
    writeFileSync(files()[0]!, damage(readFileSync(files()[0]!)))
    await expect(snapshotLength(log, snapshot.id, 299_000)).rejects.toMatchObject({
      code: 'STORAGE_CORRUPT',
    })
    await writeSnapshot(log, 1, 524_288)
    await storage.close()
    expect(
      await snapshotLength((await opened(database.storage())).group('g', RAFT), snapshot.id),
    ).toBe(524_288)
  })

  it('cannot be created outside their directory', async () => {
    await expect(snapshotFiles(join(database.directory, 'a')).create('../b')).rejects.toMatchObject(
      { code: 'INVALID_ARGUMENT' },
    )
  })
})

it('reports low space below the low-water mark plus the reserve', async () => {
  const storage = await opened(database.storage({ freeBytes: () => 100e6 }))
  expect(storage.spaceLow).toBe(false)
  storage.space?.reserve(50e6)
  expect([storage.space?.measure(), storage.spaceLow]).toEqual([100e6, true])
})

it('names the methods that a backend lacks', () => {
  expect(() => database.storage({ truncate: undefined as never })).toThrow(
    /log .* implements truncate$/,
  )
  expect(() => backendStorage({} as never)).toThrow('implements open, readStates')
})
