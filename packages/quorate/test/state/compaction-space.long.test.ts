// The compactions and the write buffer of LevelDB. A compaction that fills the volume keeps its partial output, and the database takes no more deletes.
import { join } from 'node:path'
import { CheckedDatabase, databaseBytesIn } from '@quorate/runtime/internal'
import { ClassicLevel } from 'classic-level'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { mountVolume, usedMebibytes } from '@quorate/test-support/system/volumes'
import { type TestContext, expect, test, vi } from 'vitest'
import { LevelDatabase } from '../../src/state/level-database.ts'
import { bufferBytes, largestBufferBytes } from '../../src/state/write-buffer.ts'

const DATA_MIB = 200
/** The low-water mark, less one log segment. */
const FREE_MIB = 96
const BATCH_MIB = 5
const value = new Uint8Array(16_384)

async function nearlyFullDatabase(context: TestContext, shards: number) {
  const volume = mountVolume(context, DATA_MIB + FREE_MIB)
  const level = new LevelDatabase(join(volume, 'state'), ClassicLevel)
  const database = new CheckedDatabase(level)
  await database.open()
  context.onTestFinished(() => level.close())
  const perBatch = (BATCH_MIB * 2 ** 20) / value.length
  const batches = Array.from({ length: DATA_MIB / BATCH_MIB }, (_, batch) =>
    Array.from(
      { length: perBatch },
      (_key, at) => `kv/${at % shards}/g1/v${1e6 + batch * perBatch + at}`,
    ),
  )
  for (const keys of batches) await database.write(keys.map((key) => ({ type: 'put', key, value })))
  return { volume, level, database, keys: batches.flat() }
}

test('compactions fit into the space that a host keeps free', async (context) => {
  const { volume, database, keys } = await nearlyFullDatabase(context, 4)
  await database.compact('kv/', 'kv/~')
  await database.write(keys.map((key) => ({ type: 'del', key })))
  await database.compact('kv/', 'kv/~')
  expect(usedMebibytes(volume)).toBeLessThan(10)
})

test('a shard larger than the free space is compacted after deletes at both ends', async (context) => {
  const { volume, level, database, keys } = await nearlyFullDatabase(context, 1)
  await database.compact('kv/0/', 'kv/0/~')
  for (const deleted of [keys.slice(0, 640), keys.slice(-640)]) {
    await database.write(deleted.map((key) => ({ type: 'del', key })))
    // Flushes the deletes to a small table file of their own.
    await level.compactRange(' ', ' ')
  }
  await database.compact('kv/0/', 'kv/0/~')
  await database.write([{ type: 'put', key: 'kv/0/new', value }])
  expect(usedMebibytes(volume)).toBeLessThan(DATA_MIB - 15)
})

test('close waits for all steps of a compaction', async (context) => {
  const { volume, level, database } = await nearlyFullDatabase(context, 1)
  await database.clear('kv/0/', 'kv/0/~')
  await Promise.all([database.compact('kv/0/', 'kv/0/~'), level.close()])
  expect(usedMebibytes(volume)).toBeLessThan(10)
})

async function roomyDatabase() {
  const directory = temporaryDirectory()
  const level = directory.own(new LevelDatabase(join(directory.path, 'state'), ClassicLevel))
  const database = new CheckedDatabase(level)
  await database.open()
  return { level, database }
}

const keysOf = (mebibytes: number, prefix = 'kv/0/'): string[] =>
  Array.from({ length: (mebibytes * 2 ** 20) / value.length }, (_, at) => prefix + at)

test.each([8, 24])(
  '%d MiB that are written and deleted within one write buffer are freed',
  async (mebibytes) => {
    const { level, database } = await roomyDatabase()
    await database.write(keysOf(mebibytes).map((key) => ({ type: 'put', key, value })))
    await database.write(keysOf(mebibytes).map((key) => ({ type: 'del', key })))
    await database.compact('kv/0/', 'kv/0/~')
    expect(await level.approximateSize('kv/', 'kv/~')).toBeLessThan(100_000)
  },
)

test('the write buffer grows with the database, within the memory and the free space', () => {
  const [MIB, GIB] = [2 ** 20, 2 ** 30]
  expect([0, GIB, 8 * GIB].map((bytes) => bufferBytes(bytes, Infinity) / MIB)).toEqual([
    32, 64, 128,
  ])
  expect([0, 2 * GIB].map((free) => bufferBytes(8 * GIB, free) / MIB)).toEqual([32, 64])
  expect([GIB / 4, GIB, Infinity].map((memory) => largestBufferBytes(memory) / MIB)).toEqual([
    32, 64, 128,
  ])
})

test('a small database flushes its write buffer early', async () => {
  const { level, database } = await roomyDatabase()
  const compactRange = vi.spyOn(level, 'compactRange')
  for (let batch = 0; batch < 10; batch++)
    await database.write(keysOf(4, `kv/${batch}/`).map((key) => ({ type: 'put', key, value })))
  await CheckedDatabase.compacted(level)
  expect(compactRange).toHaveBeenCalled()
  expect(databaseBytesIn(level.getProperty('leveldb.stats'))).toBeGreaterThan(30e6)
})

test('a page of large rows ends after a few megabytes', async () => {
  const { database } = await roomyDatabase()
  await database.write(keysOf(8).map((key) => ({ type: 'put', key, value })))
  const rows = await database.rows('kv/0/', 'kv/0/~', 512, 2 ** 20)
  expect(rows.length).toBeGreaterThanOrEqual(64)
  expect(rows.length).toBeLessThan(128)
})
