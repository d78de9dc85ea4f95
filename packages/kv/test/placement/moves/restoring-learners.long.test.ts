// The log of a new replica is complete as soon as it has stored a snapshot, which its database may need long to restore.
import { sleep } from '@quorate/core/internal'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass, tracked } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'

/** Moves a replica of a shard from `a` to `b`, whose database holds up the restore until it is told. */
async function moveToWaitingDatabase(members = ['a'], keepEntries = 1_000) {
  const still = new StillHosts('b', ...members)
  const restore = { resolve(): void {}, reject(_error: Error): void {} }
  const released = new Promise<void>((resolve, reject) => {
    Object.assign(restore, { resolve, reject })
  })
  const database = new FakeDatabase()
  const batch = database.batch.bind(database)
  let isWaiting = false
  database.batch = async (writes) => {
    isWaiting = writes.some((write) => write.type === 'put' && write.value.length > 1_000)
    if (isWaiting) await released
    return batch(writes)
  }
  const options = {
    consensus: raft(),
    partitioner: hashRing({ members, shards: 1, replicas: members.length }),
    managed: { intervalMs: 200, replaceAfterMs: 2_000 },
    snapshots: { everyEntries: 4, keepEntries },
  }
  const kv = await still.store('a', { ...options, database: new FakeDatabase() })
  for (const id of members.slice(1)) await still.store(id, options)
  await still.store('b', { ...options, database, databaseCacheBytes: 65_536 })
  for (let key = 0; key < 8; key++) await still.run(kv.put(`k${key}`, new Uint8Array(70_000)))
  still.withoutBootstrap.add('a')
  await still.run(kv.admin.join('b'))
  await still.run(kv.admin.move(0, 'a', 'b'))
  await pass(still.clock, 8_000, 50)
  expect(isWaiting).toBe(true)
  const shard = async () => (await still.run(kv.admin.placement())).shards[0]
  return { still, kv, restore, shard }
}

test('a shard is served while its new replica restores, and moves after that', async () => {
  const { still, kv, restore, shard } = await moveToWaitingDatabase()
  await still.run(kv.put('during', 'v'))
  restore.resolve()
  await pass(still.clock, 5_000, 50)
  expect(await shard()).toEqual({ epoch: 2, voters: ['b'], firstVoters: ['a'], left: ['a'] })
  expect((await still.run(kv.get('during')))?.text()).toBe('v')
})

test('a shard stays where it is if the restore of its new replica fails', async () => {
  const { still, kv, restore, shard } = await moveToWaitingDatabase()
  restore.reject(new Error('no space left on device'))
  await pass(still.clock, 8_000, 50)
  await still.run(kv.put('after', 'v'))
  expect(await shard()).toEqual({ epoch: 1, voters: ['a'] })
})

test('one of three replicas is not replaced during the restore either', async () => {
  const { kv } = await moveToWaitingDatabase(['a', 'c', 'd'], 0)
  expect(kv.replica(0)?.consensus().membership).toMatchObject({
    voters: ['a', 'c', 'd'],
    learners: ['b'],
  })
})

test('one of three replicas moves under a load that keeps its database behind', async () => {
  const still = new StillHosts('a', 'b', 'c', 'd')
  const slowDatabase = (): FakeDatabase => {
    const database = new FakeDatabase()
    database.beforeWrite = () => sleep(still.clock, 200)
    return database
  }
  const options = {
    consensus: raft(),
    partitioner: hashRing({ members: ['a', 'c', 'd'], shards: 1, replicas: 3 }),
    managed: { intervalMs: 200 },
    databaseCacheBytes: 65_536,
  }
  const kv = await still.store('a', { ...options, database: slowDatabase() })
  for (const id of ['b', 'c', 'd']) await still.store(id, { ...options, database: slowDatabase() })
  await still.run(kv.admin.join('b'))
  const write = async (key: string): Promise<never> => {
    for (;;) await kv.put(key, new Uint8Array(20_000), { timeoutMs: 30_000 })
  }
  const writers = ['k', 'l', 'm', 'n'].map((key) => tracked(write(key)))
  await pass(still.clock, 4_000, 50)
  await still.run(kv.admin.move(0, 'c', 'b'))
  await pass(still.clock, 30_000, 50)
  expect(writers.filter(({ isDone }) => isDone)).toEqual([])
  const { shards } = await still.run(kv.admin.placement())
  const firstVoters = ['a', 'c', 'd']
  expect(shards).toEqual([{ epoch: 2, voters: ['a', 'b', 'd'], firstVoters, left: ['c'] }])
})

test('a drain of all replicas keeps a majority that applies in time, and ends once the load falls', async () => {
  const [old, added] = [
    ['a', 'b', 'c'],
    ['d', 'e', 'f'],
  ]
  const still = new StillHosts(...old, ...added)
  const open = (id: string) => {
    const database = new FakeDatabase()
    database.beforeWrite = () => sleep(still.clock, 200)
    const partitioner = hashRing({ members: old, shards: 1, replicas: 3 })
    const managed = { intervalMs: 200 }
    return still.store(id, {
      consensus: raft(),
      partitioner,
      managed,
      database,
      databaseCacheBytes: 65_536,
    })
  }
  const kv = await open('a')
  for (const id of [...old.slice(1), ...added]) await open(id)
  await still.run(kv.put('first', 'v'))
  const load = new AbortController()
  const write = async (key: string): Promise<void> => {
    while (!load.signal.aborted) await kv.put(key, new Uint8Array(70_000), { timeoutMs: 4_000 })
  }
  const writers = ['k', 'l'].map((key) => tracked(write(key)))
  await pass(still.clock, 8_000, 50)
  for (const id of added) await still.run(kv.admin.join(id))
  for (const id of old) await still.run(kv.admin.drain(id))
  await pass(still.clock, 20_000, 50)
  expect(writers.filter(({ isDone }) => isDone)).toEqual([])
  load.abort()
  await pass(still.clock, 50_000, 100)
  expect((await still.run(kv.admin.placement())).shards[0]?.voters).toEqual(added)
})
