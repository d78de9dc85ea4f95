// A leader that is moved away first offers its leadership to the hosts that stay. The move ends whatever comes of that.
import type { Replica } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { raft } from '@quorate/raft'
import { hashRing, rangeTable } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import type { HostedKv } from '../../../src/index.ts'

test('a host is drained although leadership returns to it by its priority', async () => {
  const still = new StillHosts('a', 'b', 'c', 'd')
  const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 1, replicas: 3 })
  const managed = { balanceLeaders: false }
  const stores: HostedKv[] = []
  for (const id of ['a', 'b', 'c', 'd']) {
    const timing = { electionTimeoutMs: 300, heartbeatIntervalMs: 100 }
    const consensus = raft({ ...timing, priority: id === 'a' ? 2 : 1 })
    stores.push(await still.store(id, { partitioner, managed, consensus }))
  }
  const { admin } = stores[1] as HostedKv
  await still.run(admin.join('d'))
  await still.run(admin.drain('a'))
  await pass(still.clock, 20_000, 50)
  const { shards, map } = await still.run(admin.placement())
  expect([shards[0]?.voters, map?.hosts]).toEqual(Array(2).fill(['b', 'c', 'd']))
})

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
