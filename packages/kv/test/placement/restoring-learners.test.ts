// The log of a new replica is complete as soon as it has stored a snapshot, which its database may need long to restore.
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import { FakeDatabase } from '../support/fake-database.ts'
import { StillHosts } from '../support/still-hosts.ts'
import { pass } from '../support/turns.ts'

/** Moves the only replica of a shard from `a` to `b`, whose database holds up the restore until it is told. */
async function moveToWaitingDatabase() {
  const still = new StillHosts('a', 'b')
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
    partitioner: hashRing({ members: ['a'], shards: 1, replicas: 1 }),
    managed: { intervalMs: 200, replaceAfterMs: 2_000 },
    snapshots: { everyEntries: 4 },
  }
  const kv = await still.store('a', { ...options, database: new FakeDatabase() })
  await still.store('b', { ...options, database, databaseCacheBytes: 65_536 })
  for (let key = 0; key < 8; key++) await still.run(kv.put(`k${key}`, new Uint8Array(70_000)))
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
  expect(await shard()).toEqual({ epoch: 2, voters: ['b'], left: ['a'] })
  expect((await still.run(kv.get('during')))?.text()).toBe('v')
})

test('a shard stays where it is if the restore of its new replica fails', async () => {
  const { still, kv, restore, shard } = await moveToWaitingDatabase()
  restore.reject(new Error('no space left on device'))
  await pass(still.clock, 8_000, 50)
  await still.run(kv.put('after', 'v'))
  expect(await shard()).toEqual({ epoch: 1, voters: ['a'] })
})
