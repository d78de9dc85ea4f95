// A replica whose database has failed stops, also where no client writes to its shard.
import { expect, onTestFinished, test } from 'vitest'
import { encodeQuery } from '../../src/machine/query.ts'
import { testCluster } from '../support/cluster.ts'
import type { TestCluster } from '../support/cluster.ts'
import { Twins } from '../support/disk-shard.ts'
import { FakeDatabase } from '../support/fake-database.ts'
import { bytes, put } from '../support/machine.ts'

const patient = { timeoutMs: 120_000 }

/** A cluster in which one host has lost the record of a value. */
async function damaged(
  role: 'leader' | 'follower',
): Promise<{ cluster: TestCluster; id: string; failed: Promise<Error> }> {
  const databases = new Map(['a', 'b', 'c'].map((id) => [id, new FakeDatabase()]))
  const cluster = await testCluster({
    shards: 1,
    kv: { snapshots: { everyEntries: 2 } },
    kvOf: (id) => ({ database: databases.get(id), databaseCacheBytes: 0 }),
  })
  onTestFinished(() => cluster.close())
  await cluster.kv('a').put('key', new Uint8Array(1_000), patient)
  for (let at = 0; at < 10; at++) await cluster.kv('a').put('other', 'v', patient)
  await cluster.kv('a').admin.compareReplicas(patient)
  const leader = await cluster.leader(0)
  const id = cluster.ids.find((one) => (one === leader) === (role === 'leader')) as string
  const { values } = databases.get(id) as FakeDatabase
  for (const [key, value] of values) if (value.length === 1_004) values.delete(key)
  const failed = new Promise<Error>((resolve) => {
    cluster.kv(id).on('replicaFailed', ({ error }) => resolve(error))
  })
  return { cluster, id, failed }
}

test.each(['leader', 'follower'] as const)(
  'a %s stops when a comparison finds damage',
  async (role) => {
    const { cluster, failed } = await damaged(role)
    await cluster.kv('a').admin.compareReplicas(patient)
    expect(await failed).toMatchObject({ code: 'STORAGE_CORRUPT' })
  },
)

test('a follower stops when a read finds damage', async () => {
  const { cluster, id, failed } = await damaged('follower')
  const entry = await cluster.kv(id).get('key', { consistency: 'local', ...patient })
  expect(entry?.value).toHaveLength(1_000)
  expect(await failed).toMatchObject({ code: 'STORAGE_CORRUPT' })
})

test('a shard that cannot find its expired keys shows none of them', async () => {
  const twins = await Twins.open({ cacheBytes: 1e9 })
  await twins.run([put('lock', 'mine', 1)])
  await twins.run(Array.from({ length: 100 }, (_, at) => put(`z ${at}`, 'v', 1_000)))
  await twins.flush()
  const sound = twins.database
  const get = encodeQuery({ type: 'get', keys: [bytes('lock')] })
  let blind = 0
  for (const key of twins.records()) {
    twins.database = sound.afterCrash()
    await twins.crash()
    const { shard, durable } = twins
    // From now on its page is in the cache.
    shard.query(get)
    twins.database.values.delete(key)
    if (shard.nextExpiryMs !== Infinity) continue
    blind++
    expect([shard.dueBy(1e9, 9), shard.showsDue(get, 1e9)]).toEqual([0, true])
    expect(() => durable.query(get)).toThrow(/is missing/)
  }
  expect(blind).toBe(1)
})
