// A target that is ahead and without writes: a replica that has restarted gives it another time than the others do.
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import type { HostedKv } from '../../src/index.ts'

test('a merged key does not end early at the next leader of the target', async () => {
  const still = new StillHosts('a', 'b')
  const options = {
    consensus: raft({ electionTimeoutMs: 3_000, heartbeatIntervalMs: 500 }),
    partitioner: rangeTable({ members: ['a', 'b'], splits: ['m'], replicas: 2 }),
    managed: { mapHosts: ['a'], balanceLeaders: false, ranges: false },
  } as const
  const handOver = async (from: HostedKv, to: string): Promise<void> => {
    const replica = from.replica(0)
    if (replica?.consensus().role === 'leader') await still.run(replica.transferLeadership(to))
  }
  const [a, first] = [await still.store('a', options), await still.store('b', options)]
  await pass(still.clock, 10_000, 500)
  still.clock.suspendedMs += 40_000
  await still.run(a.put('early', ''))
  still.clock.suspendedMs -= 40_000
  await pass(still.clock, 45_000, 500)
  await still.run(first.close())
  const b = await still.store('b', options)
  await pass(still.clock, 10_000, 500)
  await handOver(a, 'b')
  await still.run(a.put('z', 'v', { ttlMs: 30_000 }))

  await still.run(a.admin.merge('a'))
  await pass(still.clock, 12_000, 250)
  expect((await still.run(a.admin.placement())).shards[1]?.range).toBeUndefined()
  await handOver(b, 'a')
  const entry = await still.run(a.get('z', { lifetimes: true }))
  expect(entry?.ttlMs).toBeGreaterThan(10_000)
  expect(entry?.ttlMs).toBeLessThan(30_000)
})
