// A new replica gets the range that its shard was founded with, whatever the options of its host say.
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'
import { storeOf } from '../../../src/create-kv.ts'

test('a host that rejoins with other splits has all keys', async () => {
  const members = ['a', 'b', 'c']
  const managed = { intervalMs: 50, ranges: false } as const
  const partitioner = rangeTable({ members, splits: ['m'], replicas: 3 })
  await using cluster = await testCluster({ kv: { partitioner, managed } })
  await cluster.kv('a').put('h', 'kept')
  for (const id of members) await cluster.kv(id).replica(0)?.readBarrier('quorum')
  for (const id of members) await cluster.kv(id).replica(0)?.takeSnapshot()
  // Until its first snapshot the map is being founded too, and each host begins with its own options.
  const maps = members.map((id) => cluster.hosts.get(id)?.host.replica('kv-map'))
  await eventually(() => maps.every((map) => (map?.consensus().firstIndex ?? 0) > 1))
  const written = cluster.kv('a').replica(0)?.consensus().appliedIndex ?? 1
  await cluster.kill('c')
  cluster.replaceDisk('c')
  const other = rangeTable({ members, splits: ['c'], replicas: 3, version: 9 })
  const { kv } = await cluster.start('c', { partitioner: other, rejoin: true })
  await eventually(() => (kv.replica(0)?.consensus().appliedIndex ?? 0) >= written)
  expect(storeOf(kv).replica(0)?.machine.info()).toMatchObject({ keys: 1 })
  expect((await kv.get('h'))?.text()).toBe('kept')
})
