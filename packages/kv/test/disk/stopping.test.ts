// A replica whose database has failed stops, also where no client writes to its shard.
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, onTestFinished, test, vi } from 'vitest'
import { encodeQuery } from '../../src/machine/query.ts'
import { storeOf } from '../../src/create-kv.ts'
import { Twins } from '../support/disk-shard.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { bytes, put, remove } from '../support/machine.ts'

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

test('a replica that finds damage while it replays its log counts as failed, and is replaced', async () => {
  const database = new FakeDatabase()
  const managed = { intervalMs: 30, balanceLeaders: false, replaceAfterMs: 200 }
  const cluster = await testCluster({
    shards: 1,
    spare: ['d'],
    kv: { snapshots: { everyEntries: 2 }, managed },
    kvOf: (id) =>
      // The saved history would refer to the value, and the start would read it.
      id === 'c' ? { database, history: { changesMax: 5 } } : {},
  })
  onTestFinished(() => cluster.close())
  const kv = cluster.kv('a')
  const writeMore = async (): Promise<void> => {
    for (let at = 0; at < 10; at++) {
      const { version } = await kv.put('other', 'v', patient)
      await eventually(() => storeOf(cluster.kv('c')).replica(0))
      await storeOf(cluster.kv('c')).replica(0)?.reached(version, patient.timeoutMs)
    }
  }
  await kv.put('key', new Uint8Array(1_000), patient)
  await writeMore()
  await cluster.kill('c')
  // From here on the commands are only in the log.
  await cluster.start('c', { snapshots: {} })
  await kv.delete('key', patient)
  await writeMore()
  // A start replays up to the stored commit index, which Raft stores with each new term.
  await kv.admin.transferLeader(0, (await cluster.leader(0)) === 'a' ? 'b' : 'a', patient)
  await writeMore()
  await cluster.kill('c')
  for (const [key, value] of database.values)
    if (value.length === 1_004) database.values.delete(key)
  // No leader can cause the failure later.
  cluster.network.cut('c')
  const restarted = await cluster.start('c')
  expect(restarted.host.replica('kv-0')?.status).toBe('closing')
  expect(storeOf(restarted.kv).hasFailed(0)).toBe(true)
  cluster.network.heal('c')
  await cluster.start('d')
  await kv.admin.join('d', patient)
  await eventually(async () => (await kv.admin.placement()).shards[0]?.voters.join() === 'a,b,d')
})

test('an idle replica stops after a write that has failed while it replayed its log', async () => {
  const database = new FakeDatabase()
  const cluster = await testCluster({
    shards: 1,
    kvOf: (id) => (id === 'c' ? { database } : {}),
  })
  onTestFinished(() => cluster.close())
  const kv = cluster.kv('a')
  // In the replay the second one begins the write of the first, and no command follows.
  await kv.put('first', 'v', patient)
  const { version } = await kv.put('second', 'v', patient)
  await storeOf(cluster.kv('c')).replica(0)?.reached(version, patient.timeoutMs)
  // A start replays up to the stored commit index, which Raft stores with each new term.
  await kv.admin.transferLeader(0, (await cluster.leader(0)) === 'a' ? 'b' : 'a', patient)
  await eventually(() => (cluster.kv('c').replica(0)?.consensus().appliedIndex ?? 0) > version)
  await cluster.kill('c')
  const batch = vi.spyOn(database, 'batch').mockImplementation(() => {
    throw new Error('EIO')
  })
  const restarted = await cluster.start('c', { databaseCacheBytes: 0 })
  expect(batch).toHaveBeenCalledOnce()
  await eventually(() => storeOf(restarted.kv).hasFailed(0))
})

test('a shard that cannot find its expired keys shows none of them', async () => {
  const twins = await Twins.open({ cacheBytes: 1e9 })
  await twins.run(Array.from({ length: 1_100 }, (_, at) => put(`key ${at}`, 'v', 1)))
  await twins.run([put('lock', 'mine', 2)])
  await twins.flush()
  await twins.crash()
  const { shard, durable } = twins
  const get = encodeQuery({ type: 'get', keys: [bytes('lock')] })
  // From now on its entry is in the cache.
  await durable.query(get)
  twins.database.values.delete(twins.records().find((key) => /\/t.+lock$/.test(key)) as string)
  const removed = twins.run(Array.from({ length: 1_100 }, (_, at) => remove(`key ${at}`)))
  await expect(removed).rejects.toThrow(/is missing/)
  expect(shard.showsDue(get, 1e9)).toBe(true)
  expect(() => durable.query(get)).toThrow(/is missing/)
})
