// A compaction of LevelDB that fills the volume keeps its partial output, and the database takes no more deletes.
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { mountVolume, usedMebibytes } from '@quorate/test-support/system/volumes'
import { type TestContext, expect, test } from 'vitest'
import { StateDatabase } from '../../src/state/state-database.ts'

const DATA_MIB = 200
/** The low-water mark, less one log segment. */
const FREE_MIB = 96
const BATCH_MIB = 5
const value = new Uint8Array(16_384)

async function nearlyFullDatabase(context: TestContext, shards: number) {
  const volume = mountVolume(context, DATA_MIB + FREE_MIB)
  const database = new StateDatabase(join(volume, 'state'), ClassicLevel)
  await database.open()
  context.onTestFinished(() => database.close())
  const perBatch = (BATCH_MIB * 2 ** 20) / value.length
  const batches = Array.from({ length: DATA_MIB / BATCH_MIB }, (_, batch) =>
    Array.from(
      { length: perBatch },
      (_key, at) => `kv/${at % shards}/g1/v${1e6 + batch * perBatch + at}`,
    ),
  )
  for (const keys of batches) await database.batch(keys.map((key) => ({ type: 'put', key, value })))
  return { volume, database, keys: batches.flat() }
}

test('compactions fit into the space that a host keeps free', async (context) => {
  const { volume, database, keys } = await nearlyFullDatabase(context, 4)
  await database.compactRange('kv/', 'kv/~')
  await database.batch(keys.map((key) => ({ type: 'del', key })))
  await database.compactRange('kv/', 'kv/~')
  expect(usedMebibytes(volume)).toBeLessThan(10)
})

test('a shard larger than the free space is compacted after deletes at both ends', async (context) => {
  const { volume, database, keys } = await nearlyFullDatabase(context, 1)
  await database.compactRange('kv/0/', 'kv/0/~')
  for (const deleted of [keys.slice(0, 640), keys.slice(-640)]) {
    await database.batch(deleted.map((key) => ({ type: 'del', key })))
    // Flushes the deletes to a small table file of their own.
    await database.compactRange(' ', ' ')
  }
  await database.compactRange('kv/0/', 'kv/0/~')
  await database.batch([{ type: 'put', key: 'kv/0/new', value }])
  expect(usedMebibytes(volume)).toBeLessThan(DATA_MIB - 15)
})

test('close waits for all steps of a compaction', async (context) => {
  const { volume, database } = await nearlyFullDatabase(context, 1)
  await database.clear({ gte: 'kv/0/', lt: 'kv/0/~', keyEncoding: 'utf8' })
  await Promise.all([database.compactRange('kv/0/', 'kv/0/~'), database.close()])
  expect(usedMebibytes(volume)).toBeLessThan(10)
})
