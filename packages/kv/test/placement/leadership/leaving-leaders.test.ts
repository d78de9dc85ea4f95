// A drain of the shard map's leader finishes although that host is still opening a replica of a key shard.
import type { Replica } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'

test('a former leader of the map leaves it although its new replica of a shard opened slowly', async () => {
  const still = new StillHosts('a', 'b', 'c', 'd')
  const options = {
    consensus: raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 100 }),
    partitioner: rangeTable({ members: ['d'], splits: [], replicas: 1 }),
    managed: { balanceLeaders: false, ranges: false, mapHosts: ['a', 'b', 'c'], intervalMs: 2_000 },
  } as const
  const host = await still.host('a')
  const create = host.createReplica.bind(host)
  host.createReplica = async (asked) => {
    if (asked.group === 'kv-0') await sleep(still.clock, 14_000)
    return create(asked)
  }
  const a = await still.store('a', options)
  for (const id of ['b', 'c', 'd']) await still.store(id, options)
  const lead = async (id: string): Promise<void> => {
    const leader = await still.host(host.replica('kv-map')?.consensus().leader as string)
    if (leader.id === id) return
    await still.run((leader.replica('kv-map') as Replica).transferLeadership(id))
  }
  for (const id of ['a', 'b', 'c']) await still.run(a.admin.join(id))
  await lead('a')
  // Before its first search for orphaned replicas, which then waits for the new one.
  await still.run(a.admin.move(0, 'd', 'a'))
  await still.run(a.admin.drain('a'))
  await pass(still.clock, 2_000, 50)
  await lead('b')
  await pass(still.clock, 16_000, 50)
  expect((await still.run(a.admin.placement())).map?.hosts).toEqual(['b', 'c', 'd'])
  expect(host.stores('kv-map')).toBe(false)
  await still.run(a.close())
})
