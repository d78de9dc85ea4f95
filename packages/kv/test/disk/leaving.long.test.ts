// A host moves its keys from a database back into memory, without a peer to copy them from.
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { KvOptions } from '../../src/index.ts'
import { Machine } from '../../src/machine/shard-machine.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'

const patient = { timeoutMs: 120_000 }
const KEYS = Array.from({ length: 30 }, (_, at) => `key ${at}`)
const VALUE_BYTES = 40_000
const LEAVE = { leaveDatabase: true }
const NO_DATABASE = { database: undefined, databaseCacheBytes: undefined }

/** A stopped host whose logs are truncated, so that only the database has its keys. */
async function stopped(
  database: FakeDatabase,
  options: Partial<KvOptions> = {},
): Promise<TestCluster> {
  const kv = {
    database,
    databaseCacheBytes: 0,
    snapshots: { everyEntries: 4, keepEntries: 1 },
    ...options,
  }
  const cluster = await testCluster({ hosts: ['a'], replicas: 1, shards: 2, kv })
  onTestFinished(() => cluster.close())
  for (const key of KEYS) await cluster.kv('a').put(key, key.padEnd(VALUE_BYTES), patient)
  await cluster.kill('a')
  return cluster
}

async function expectKeys(cluster: TestCluster, ...starts: Partial<KvOptions>[]): Promise<void> {
  for (const options of starts) {
    const { kv } = await cluster.start('a', options)
    for (const key of KEYS) expect((await kv.get(key, patient))?.text().trim()).toBe(key)
    await cluster.kill('a')
  }
}

test.each([
  ['hash slots', {}],
  [
    'ranges',
    { managed: {}, partitioner: rangeTable({ members: ['a'], splits: ['key 2'], replicas: 1 }) },
  ],
])('a host with %s leaves its database, and can use it again', async (_, options) => {
  const database = new FakeDatabase()
  const cluster = await stopped(database, options)
  await expectKeys(cluster, LEAVE)
  expect(database.under('kv/')).toEqual(['kv/next/0', 'kv/next/1', 'kv/owner'])
  await expectKeys(cluster, NO_DATABASE, LEAVE, {})
})

test.each(['before', 'after'].flatMap((when) => [[when, {}] as const, [when, LEAVE] as const]))(
  'a host that fails %s the deletion of its roots starts again with %j',
  async (when, options) => {
    const database = new FakeDatabase()
    const cluster = await stopped(database)
    const write = database.batch.bind(database)
    const batch = vi.spyOn(database, 'batch').mockImplementation(async (writes) => {
      const deletesRoots = writes.every(({ type }) => type === 'del')
      if (!deletesRoots || when === 'after') await write(writes)
      if (deletesRoots) throw new Error('EIO')
    })
    await expect(cluster.start('a', LEAVE)).rejects.toThrow(/EIO/)
    batch.mockRestore()
    await expectKeys(cluster, options)
  },
)

test('the database stays if a snapshot cannot be restored', async () => {
  const database = new FakeDatabase()
  const cluster = await stopped(database)
  const restore = vi.spyOn(Machine.prototype, 'restore').mockRejectedValue(new Error('unreadable'))
  onTestFinished(() => restore.mockRestore())
  await expect(cluster.start('a', LEAVE)).rejects.toThrow(/unreadable/)
  expect(database.under('kv/root/')).toHaveLength(2)
  await expectKeys(cluster, {})
})

test('keys that exceed the default quota stay in the database', async () => {
  const cluster = await stopped(new FakeDatabase())
  const memory = vi.spyOn(process, 'constrainedMemory').mockReturnValue(1_000_000)
  onTestFinished(() => memory.mockRestore())
  await expect(cluster.start('a', LEAVE)).rejects.toThrow(/exceed its quota of 1048576/)
  await expectKeys(cluster, {})
})
