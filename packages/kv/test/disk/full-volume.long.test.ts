// Replicas that a full volume has stopped start again once the database can be reopened.
import { testCluster } from '@quorate/test-support/kv/cluster'
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'

const patient = { timeoutMs: 60_000 }

test('stopped and running replicas restart with all writes after ENOSPC', async () => {
  const database = Object.assign(new FakeDatabase(), { reopen: vi.fn<() => Promise<void>>() })
  await using cluster = await testCluster({
    shards: 2,
    kv: { snapshots: { everyEntries: 2 }, managed: { intervalMs: 30 } },
    kvOf: (id) => (id === 'c' ? { database } : {}),
  })
  const [kv, small] = [cluster.kv('a'), cluster.kv('c')]
  const keys = Array.from({ length: 30 }, (_, at) => `k${at}`)
  for (const key of keys) await kv.put(key, 'old', patient)
  const failed = new Promise((resolve) => small.on('replicaFailed', ({ error }) => resolve(error)))
  database.beforeWrite = () => Promise.reject(new Error('IO error: No space left on device'))
  const valueOf = (key: string): string => (kv.shardOf(key) === 0 ? 'new' : 'old')
  for (const key of keys) if (valueOf(key) === 'new') await kv.put(key, 'new', patient)
  expect(await failed).toMatchObject({ code: 'STORAGE_FAILED', details: { database: 'full' } })

  database.beforeWrite = () => Promise.resolve()
  await expect.poll(() => storeOf(small).stopped().length, { timeout: 30_000 }).toBe(0)
  expect(database.reopen).toHaveBeenCalled()
  for (const key of keys) {
    const read = async () => (await small.get(key, { consistency: 'local' }))?.text()
    await expect.poll(read, { timeout: 30_000 }).toBe(valueOf(key))
  }
  await cluster.kill('b')
  for (const key of keys) await kv.delete(key, patient)
  expect(await small.count({ prefix: 'k', ...patient })).toBe(0)
})
