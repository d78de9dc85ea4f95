// A start that is refused leaves the database as it is: it may be the only copy of the keys.
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, onTestFinished, test, vi } from 'vitest'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'

const patient = { timeoutMs: 120_000 }
const ROOT = 'kv/root/0'

// LevelDB does not verify keys and filters: with a wrong bit in one it finds no value, or an older one.
test.each(['no', 'an older'])('a shard that finds %s root keeps its records', async (found) => {
  const database = new FakeDatabase()
  const kv = { database, snapshots: { everyEntries: 4, keepEntries: 1 } }
  const cluster = await testCluster({ hosts: ['a'], replicas: 1, shards: 1, kv })
  onTestFinished(() => cluster.close())
  const first = await eventually(() => database.getSync(ROOT))
  for (let at = 0; at < 20; at++) await cluster.kv('a').put(`key ${at}`, 'value', patient)
  await eventually(() => (cluster.kv('a').replica(0)?.consensus().firstIndex ?? 0) > 2)
  await cluster.kill('a')
  const sound = database.afterCrash()
  const misread = found === 'no' ? undefined : first
  const read = vi
    .spyOn(database, 'getSync')
    .mockImplementation((key) => (key === ROOT ? misread : sound.getSync(key)))
  await expect(cluster.start('a')).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
  read.mockRestore()
  expect(database.values).toEqual(sound.values)
  const restarted = await cluster.start('a')
  expect((await restarted.kv.get('key 0', patient))?.text()).toBe('value')
})

test('a shard that has written nothing yet tells that its log is lost', async () => {
  const database = new FakeDatabase()
  const cluster = await testCluster({ hosts: ['a'], replicas: 1, shards: 1, kv: { database } })
  onTestFinished(() => cluster.close())
  await eventually(() => database.getSync(ROOT))
  await cluster.kill('a')
  cluster.replaceDisk('a')
  await expect(cluster.start('a')).rejects.toThrow(/not those of its log/)
})
