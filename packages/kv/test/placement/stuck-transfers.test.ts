// Only so many ranges are transferred at a time. Those that cannot go on must leave room for the others, whose keys
// may be served by no shard until their transfer ends.
import { rangeTable } from '@quorate/ring'
import { expect, test } from 'vitest'
import { testCluster } from '../support/cluster.ts'
import { eventually } from '../support/eventually.ts'

test('a range is split while the splits of two earlier ones wait for a host', async () => {
  const members = ['a', 'b']
  const partitioner = rangeTable({ members, splits: ['g', 'p'], replicas: 1 })
  const managed = { intervalMs: 20, balanceLeaders: false, ranges: false } as const
  await using cluster = await testCluster({ hosts: members, kv: { partitioner, managed } })
  const kv = cluster.kv('a')
  await kv.admin.pause()
  for (const [shard, to] of ['b', 'b', 'a'].entries()) {
    const [from = ''] = partitioner.owners(shard)
    if (from !== to) await kv.admin.move(shard, from, to)
  }
  await eventually(async () => (await kv.admin.placement()).shards.every(({ move }) => !move))
  await kv.put('z', 'v')
  await cluster.kill('b')
  for (const at of ['c', 'k', 't']) await kv.admin.split(at)
  const { shards } = await eventually(
    () => kv.admin.placement(),
    (now) => now.shards[5]?.range !== undefined,
  )
  expect(shards.map(({ handover }) => handover?.to).slice(0, 3)).toEqual([3, 4, undefined])
  expect((await kv.get('z'))?.text()).toBe('v')
})
