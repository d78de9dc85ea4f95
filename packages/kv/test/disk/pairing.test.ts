// A log is used only with its own database, also where hosts have the same names.
import { crc32c, encodeUtf8 } from '@quorate/core'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { expect, onTestFinished, test } from 'vitest'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'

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

/** The names of the two records that pair the log of a host with its database: that it has one, and which. */
async function records(cluster: TestCluster): Promise<{ any: string; token: string }> {
  const { host } = await cluster.start('a')
  const any = `kv-disk-${crc32c(encodeUtf8('a')).toString(16).padStart(8, '0')}`
  const token = host.stored().find((group) => group.startsWith('kv-disk-') && group !== any)
  await cluster.kill('a')
  return { any, token: token as string }
}

test.each([
  [['any'], false],
  [['token'], false],
  [['any', 'token'], false],
  [['any', 'token'], true],
] as const)(
  'a log whose repair has dropped the records %j keeps its database, with rejoin %s',
  async (dropped, rejoin) => {
    const cluster = await stopped(1, new FakeDatabase())
    const names = await records(cluster)
    await cluster.repair('a', new RegExp(dropped.map((record) => names[record]).join('|')))
    const { kv, host } = await cluster.start('a', { rejoin })
    expect((await kv.get('key', patient))?.text()).toBe('store 1')
    // The start after the operator has deleted the mark of the repair needs them.
    expect(host.stored()).toEqual(expect.arrayContaining([names.any, names.token]))
  },
)

test('a repaired log that knows its database refuses that of another store', async () => {
  const foreign = new FakeDatabase()
  await stopped(1, foreign)
  const cluster = await stopped(2, new FakeDatabase())
  await cluster.repair('a', new RegExp((await records(cluster)).any))
  const before = new Map(foreign.values)
  const started = cluster.start('a', { database: foreign })
  await expect(started).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  expect(foreign.values).toEqual(before)
})
