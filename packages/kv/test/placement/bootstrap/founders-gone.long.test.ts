// Over the years every founding host is replaced. A new host is still given only their names, by its partitioner.
import { expect, test } from 'vitest'
import { testCluster } from '../../support/cluster.ts'
import { eventually } from '../../support/eventually.ts'

test('a host joins by itself after all founding hosts have left', async () => {
  const managed = { intervalMs: 20, balanceLeaders: false }
  await using cluster = await testCluster({
    hosts: ['a'],
    spare: ['b', 'c'],
    shards: 1,
    replicas: 1,
    kv: { managed },
  })
  await cluster.kv('a').put('k', 'v')
  const { admin } = (await cluster.start('b')).kv
  await admin.join('b')
  await admin.drain('a')
  await eventually(
    () => admin.placement(),
    ({ map, shards: [shard] }) =>
      [map?.hosts, shard?.voters].join() === 'b,b' && (map?.move ?? shard?.move) === undefined,
  )
  await admin.leave('a')
  await cluster.kill('a')

  const { kv } = await cluster.start('c')
  await kv.admin.join('c', { timeoutMs: 20_000 })
  expect((await kv.get('k'))?.text()).toBe('v')
})
