// A compaction of LevelDB that fills the volume keeps its partial output, and the database takes no more deletes.
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { expect, test } from 'vitest'
import { StateDatabase } from '../../src/state/state-database.ts'
import { mountVolume, usedMebibytes } from '../volumes.ts'

const DATA_MIB = 200
/** The low-water mark, less one log segment. */
const FREE_MIB = 96
const SHARDS = [0, 1, 2, 3]
const BATCH_MIB = 5
const value = new Uint8Array(16_384)

test('compactions fit into the space that a host keeps free', async (context) => {
  const volume = mountVolume(context, DATA_MIB + FREE_MIB)
  const database = new StateDatabase(join(volume, 'state'), ClassicLevel)
  await database.open()
  context.onTestFinished(() => database.close())
  const perBatch = (BATCH_MIB * 2 ** 20) / value.length
  const batches = Array.from({ length: DATA_MIB / BATCH_MIB }, (_, batch) =>
    Array.from(
      { length: perBatch },
      (_key, at) => `kv/${at % SHARDS.length}/g1/v${1e6 + batch * perBatch + at}`,
    ),
  )
  for (const keys of batches) await database.batch(keys.map((key) => ({ type: 'put', key, value })))
  for (const shard of SHARDS) await database.compactRange(`kv/${shard}/`, `kv/${shard}/~`)
  await database.batch(batches.flat().map((key) => ({ type: 'del', key })))
  for (const shard of SHARDS) await database.compactRange(`kv/${shard}/`, `kv/${shard}/~`)
  expect(usedMebibytes(volume)).toBeLessThan(10)
})
