// A log is used only with its own database, also where hosts have the same names.
import { expect, onTestFinished, test } from 'vitest'
import { testCluster } from '../support/cluster.ts'
import type { TestCluster } from '../support/cluster.ts'
import { FakeDatabase } from '../support/fake-database.ts'

const patient = { timeoutMs: 120_000 }

/** A store of one host that has stopped. */
async function stopped(seed: number, database: FakeDatabase): Promise<TestCluster> {
  const kv = { database, snapshots: { everyEntries: 4 } }
  const cluster = await testCluster({ hosts: ['a'], replicas: 1, shards: 1, seed, kv })
  onTestFinished(() => cluster.close())
  for (let at = 0; at < 20; at++) await cluster.kv('a').put('key', `store ${seed}`, patient)
  await cluster.kill('a')
  return cluster
}

test('the database of another store is refused, and both stay as they are', async () => {
  const foreign = new FakeDatabase()
  await stopped(1, foreign)
  const cluster = await stopped(2, new FakeDatabase())
  const before = new Map(foreign.values)
  await expect(cluster.start('a', { database: foreign })).rejects.toMatchObject({
    code: 'INVALID_OPTIONS',
    message: expect.stringMatching(/database of another store/),
  })
  expect(foreign.values).toEqual(before)
  const { kv } = await cluster.start('a')
  expect((await kv.get('key', patient))?.text()).toBe('store 2')
})
