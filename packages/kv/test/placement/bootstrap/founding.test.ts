// Options decide how a store is founded. Started again with others, it has the ranges and hosts that it has got since.
import { hashRing, rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'
import { storeOf } from '../../../src/create-kv.ts'
import { recorded } from '../../support/recorded.ts'

test.each([
  { splits: ['g', 'm'] },
  { splits: ['c'] },
  { splits: [] },
  { splits: ['g', 'm'], version: 9 },
  { splits: ['c', 'g', 'm', 'x'], members: ['a', 'b', 'c'] },
])('a store with a split at m keeps its keys when it is started with %j', async (changed) => {
  const managed = { intervalMs: 50, ranges: false } as const
  const partitioner = rangeTable({ members: ['a'], splits: ['m'], replicas: 1 })
  const cluster = await testCluster({ hosts: ['a'], kv: { partitioner, managed } })
  try {
    const keys = ['b', 'h', 'z']
    for (const key of keys) await cluster.kv('a').put(key, key)
    // The second start has only what the first one has left.
    for (let start = 0; start < 2; start++) {
      await cluster.kill('a')
      const other = rangeTable({ members: ['a'], replicas: 1, ...changed })
      const { kv } = await cluster.start('a', { partitioner: other })
      for (const key of keys) expect((await kv.get(key))?.text()).toBe(key)
      const scanned: string[] = []
      for await (const entry of kv.scan()) scanned.push(entry.keyText())
      expect(scanned).toEqual(keys)
      const { hosts, shards } = await kv.status()
      expect(hosts.map(({ id }) => id)).toEqual(['a'])
      expect(shards).toHaveLength(2)
    }
    await cluster.kv('a').admin.split('p')
    await cluster.kv('a').put('z', 'after the split')
    expect((await cluster.kv('a').get('z'))?.text()).toBe('after the split')
  } finally {
    await cluster.close()
  }
})

test('a store that is started with more splits than it has founds the ranges that it splits off', async () => {
  const managed = { intervalMs: 50, ranges: false } as const
  const partitioner = rangeTable({ members: ['a'], splits: [], replicas: 1 })
  const events: string[] = []
  await using cluster = await testCluster({
    hosts: ['a'],
    kv: { partitioner, managed },
    onReplica: (_, event) => events.push(event),
  })
  await cluster.kv('a').put('z', 'kept')
  await recorded(cluster, 'a', 'whole')
  await cluster.kill('a')
  const other = rangeTable({ members: ['a'], splits: ['c', 'g'], replicas: 1 })
  const { kv } = await cluster.start('a', { partitioner: other })
  await kv.admin.split('p')
  await eventually(() => events.some((event) => event.endsWith(' kv-1')))
  expect(events).toContain('found kv-1')
  const served = await eventually(() => storeOf(kv).replica(1))
  expect(served?.machine.info().ownership.owned?.start).not.toBe('c')
  await eventually(async () => (await kv.admin.placement()).shards[1]?.range !== undefined)
  expect((await kv.get('z'))?.text()).toBe('kept')
  await recorded(cluster, 'a', 'w2')
})

test('a new host whose options name it for a shard joins the group that is moved to it', async () => {
  const managed = { intervalMs: 50, balanceLeaders: false, ranges: false } as const
  const placedOn = (owner: string) => rangeTable({ members: [owner], splits: [], replicas: 1 })
  const events: string[] = []
  await using cluster = await testCluster({
    hosts: ['a'],
    spare: ['d'],
    kv: { partitioner: placedOn('a'), managed: { ...managed, mapHosts: ['a'] } },
    onReplica: (host, event) => events.push(`${host} ${event}`),
  })
  const { admin } = cluster.kv('a')
  await cluster.kv('a').put('k', 'kept')
  cluster.withoutBootstrap.add('a')
  await admin.join('d')
  await admin.move(0, 'a', 'd')
  const { kv } = await cluster.start('d', { partitioner: placedOn('d') })
  await eventually(() => kv.replica(0))
  expect((await kv.get('k'))?.text()).toBe('kept')
  expect(events).toContain('d join kv-0')
})

test('a store that is not managed refuses so many more replicas that empty ones are a majority', async () => {
  const members = ['a', 'b', 'c']
  const placed = (replicas: number) => ({ partitioner: hashRing({ members, shards: 8, replicas }) })
  await using cluster = await testCluster({ kv: placed(1) })
  const keys = [...Array(24).keys()].map(String)
  await Promise.all(keys.map((key) => cluster.kv('a').put(key, key)))
  await cluster.kill('a')
  // The first refusal has founded nothing that would let the second start pass.
  for (let start = 0; start < 2; start++) {
    await expect(cluster.start('a', placed(3))).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  }
  const { kv } = await cluster.start('a')
  const read = await Promise.all(keys.map(async (key) => (await kv.get(key))?.text()))
  expect(read).toEqual(keys)
})

test('a host starts with a shard of which it was made the only voter, and without one that another has kept', async () => {
  await using cluster = await testCluster({ shards: 2 })
  const keys = [...Array(8).keys()].map(String)
  await Promise.all(keys.map((key) => cluster.kv('a').put(key, key)))
  // The members after the recovery from a lost majority, in which each shard has another survivor.
  for (const [shard, survivor] of ['a', 'b'].entries()) {
    const leader = cluster.kv(await cluster.leader(shard)).replica(shard)
    await leader?.transferLeadership(survivor)
    await cluster.kv(survivor).replica(shard)?.readBarrier('quorum')
    await cluster
      .kv(survivor)
      .replica(shard)
      ?.changeMembership({ voters: [survivor] })
  }
  await Promise.all([cluster.kill('a'), cluster.kill('c')])
  await cluster.loseGroup('a', 'kv-1')
  const { kv } = await cluster.start('a')
  const own = keys.find((key) => kv.shardOf(key) === 0) as string
  expect((await kv.get(own))?.text()).toBe(own)
})
