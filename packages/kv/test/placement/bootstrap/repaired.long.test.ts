// A host whose store was repaired, and has lost whole groups by that: it founds none of them again, since it would vote
// there as if it had promised nothing.
import { raft } from '@quorate/raft'
import { hashRing, rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'
import { recorded } from '../../support/recorded.ts'

const members = ['a', 'b', 'c']
const managed = { intervalMs: 50, balanceLeaders: false, ranges: false } as const
/** Slow enough for hosts that share a busy machine. */
const consensus = raft({ electionTimeoutMs: 500, heartbeatIntervalMs: 50 })

test.each([
  ['a shard of hash slots', hashRing({ members, shards: 1, replicas: 3 }), false],
  ['a range', rangeTable({ members, splits: [], replicas: 3 }), true],
])('a host that has lost %s in a repair has no vote there', async (_, partitioner, rejoin) => {
  const cluster = await testCluster({ kv: { consensus, partitioner, managed } })
  try {
    await cluster.kv('a').put('k', 'old', { timeoutMs: 20_000 })
    await recorded(cluster, 'b', 'whole')
    // Only a and b have the write, and b forgets it.
    await cluster.kill('c')
    await cluster.kv('a').put('k', 'new', { timeoutMs: 20_000 })
    for (const id of ['a', 'b']) await cluster.kill(id)
    await cluster.loseGroup('b', 'kv-0')
    await cluster.start('c')
    const { kv } = await cluster.start('b', { rejoin })
    await expect(kv.get('k', { timeoutMs: 5_000 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await cluster.start('a')
    expect((await kv.get('k', { timeoutMs: 20_000 }))?.text()).toBe('new')
  } finally {
    await cluster.close()
  }
})

test('a host that has lost a range in a repair that was split off since its start has no vote there', async () => {
  const partitioner = rangeTable({ members, splits: [], replicas: 3 })
  const cluster = await testCluster({ kv: { consensus, partitioner, managed } })
  try {
    await recorded(cluster, 'b', 'whole')
    await cluster.kv('a').admin.split('m', { timeoutMs: 20_000 })
    await eventually(async () => {
      const { shards } = await cluster.kv('a').admin.placement()
      return shards.length === 2 && shards.every(({ range, forgetting }) => range && !forgetting)
    })
    await recorded(cluster, 'b', 'w2')
    await cluster.kill('c')
    await cluster.kv('a').put('z', 'new', { timeoutMs: 20_000 })
    for (const id of ['a', 'b']) await cluster.kill(id)
    await cluster.loseGroup('b', 'kv-1')
    await cluster.start('c')
    const { kv } = await cluster.start('b')
    await expect(kv.get('z', { timeoutMs: 5_000 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await cluster.start('a')
    expect((await kv.get('z', { timeoutMs: 20_000 }))?.text()).toBe('new')
  } finally {
    await cluster.close()
  }
})

test('a host that has lost the map in a repair has no vote there', async () => {
  const partitioner = rangeTable({ members, splits: [], replicas: 3 })
  const cluster = await testCluster({ kv: { consensus, partitioner, managed } })
  try {
    await recorded(cluster, 'b', 'whole')
    await cluster.kill('c')
    await cluster.kv('a').admin.pause({ timeoutMs: 20_000 })
    for (const id of ['a', 'b']) await cluster.kill(id)
    await cluster.loseGroup('b', 'kv-map')
    await cluster.start('c')
    const { kv } = await cluster.start('b')
    const asked = kv.admin.placement({ timeoutMs: 5_000 })
    await expect(asked).rejects.toMatchObject({ code: 'TIMEOUT' })
    await cluster.start('a')
    expect(await kv.admin.placement({ timeoutMs: 20_000 })).toMatchObject({ paused: true })
  } finally {
    await cluster.close()
  }
})

test(
  'a split that two repaired hosts of three have missed is abandoned, and the next one ends',
  { tags: 'soak' },
  async () => {
    const partitioner = rangeTable({ members, splits: [], replicas: 3 })
    const placed = { ...managed, mapHosts: ['c'], replaceAfterMs: 1_000 }
    const patient = { timeoutMs: 20_000 }
    await using cluster = await testCluster({ kv: { consensus, partitioner, managed: placed } })
    const { admin } = cluster.kv('c')
    const client = await cluster.client()
    await client.put('z', 'old', patient)
    for (const id of ['a', 'b']) await recorded(cluster, id, 'whole')
    for (const id of ['a', 'b']) {
      await cluster.kill(id)
      await cluster.repair(id, /^none$/)
    }
    await admin.split('m', patient)
    for (const id of ['a', 'b']) await cluster.start(id)
    await eventually(async () => (await admin.placement()).shards[1]?.voters.length === 0)
    await eventually(() => members.every((id) => cluster.kv(id).replica(1) === undefined))
    await client.put('z', 'new', patient)

    await admin.split('m', patient)
    await eventually(async () => (await admin.placement()).shards[2]?.range !== undefined)
    expect((await client.get('z', patient))?.text()).toBe('new')
  },
)

test('a repaired host of the map asks for it at its start, not only at its first check', async () => {
  const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
  const placed = { ...managed, mapHosts: members, intervalMs: 3_600_000 }
  const patient = { timeoutMs: 20_000 }
  await using cluster = await testCluster({ kv: { consensus, partitioner, managed: placed } })
  await cluster.kv('a').put('k', 'v', patient)
  await cluster.kv('a').admin.pause(patient)
  await cluster.kill('a')
  await cluster.repair('a', /^none$/)
  await cluster.kv('b').admin.resume(patient)
  const { kv } = await cluster.start('a')
  expect((await kv.get('k', patient))?.text()).toBe('v')
})
