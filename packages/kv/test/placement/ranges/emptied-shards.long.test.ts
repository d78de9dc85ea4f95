// The shard that a merge leaves without keys.
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { kvLimits } from '../../../src/index.ts'
import type { HostedKv } from '../../../src/index.ts'

test('is removed after its sessions, also where ranges are changed only by hand', async () => {
  const still = new StillHosts('a')
  const kv = await still.store('a', {
    consensus: raft({ electionTimeoutMs: 3_000, heartbeatIntervalMs: 500 }),
    partitioner: rangeTable({ members: ['a'], splits: ['m'], replicas: 1 }),
    managed: { intervalMs: 10_000, ranges: false },
  })
  await still.run(kv.admin.merge('a'))
  await pass(still.clock, kvLimits.sessionTtlMs, 500)
  expect(kv.replica(1)).toBeDefined()
  await pass(still.clock, 120_000, 500)
  expect((await still.run(kv.admin.placement())).shards[1]?.voters).toEqual([])
  expect(kv.replica(1)).toBeUndefined()
})

test('has no keys on a host that starts without the map, although its options name some', async () => {
  const still = new StillHosts('a', 'b')
  const options = {
    consensus: raft({ electionTimeoutMs: 3_000, heartbeatIntervalMs: 500 }),
    partitioner: rangeTable({ members: ['b'], splits: ['m'], replicas: 1 }),
    managed: { intervalMs: 10_000, ranges: false, mapHosts: ['a'] },
  } as const
  const [a, b] = [await still.store('a', options), await still.store('b', options)]
  // It keeps the map, and gets no shard.
  await still.run(a.admin.cordon('a'))
  await still.run(b.put('z', 'v', { timeoutMs: 30_000 }))
  await still.run(b.admin.merge('a'))
  await pass(still.clock, kvLimits.sessionTtlMs + 120_000, 500)
  expect(b.replica(1)).toBeUndefined()
  for (const kv of [a, b]) await still.run(kv.close())
  const again = await still.store('b', options)
  expect((await still.run(again.get('z', { timeoutMs: 30_000 })))?.text()).toBe('v')
})

test('has no keys without the map, although a host has missed the merge', async () => {
  const still = new StillHosts('a', 'b', 'c', 'd')
  const mapHosts = ['a', 'c', 'd']
  const options = {
    consensus: raft({ electionTimeoutMs: 6_000, heartbeatIntervalMs: 2_000 }),
    partitioner: rangeTable({ members: ['b'], splits: [], replicas: 1 }),
    managed: { intervalMs: 10_000, replaceAfterMs: 3_600_000, ranges: false, mapHosts },
  } as const
  const start = (id: string): Promise<HostedKv> => still.store(id, options)
  const patient = { timeoutMs: 40_000 }
  const [a, c, d, b] = [await start('a'), await start('c'), await start('d'), await start('b')]
  await still.run(b.put('z', 'v', patient))
  await still.run(b.admin.split('m', patient))
  await pass(still.clock, 60_000, 500)
  await still.run(c.close())
  await still.run(b.admin.merge('a', patient))
  await pass(still.clock, kvLimits.sessionTtlMs + 120_000, 1_000)
  expect(b.replica(1)).toBeUndefined()
  for (const kv of [a, b, d]) await still.run(kv.close())
  for (const kv of [await start('c'), await start('b')]) {
    expect((await still.run(kv.get('z', patient)))?.text()).toBe('v')
  }
})
