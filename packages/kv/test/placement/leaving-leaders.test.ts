// A leader that is moved away first offers its leadership to the hosts that stay. The move ends whatever comes of that.
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import type { Kv } from '../../src/index.ts'
import { StillHosts } from '../support/still-hosts.ts'
import { pass } from '../support/turns.ts'

test('a host is drained although leadership returns to it by its priority', async () => {
  const still = new StillHosts('a', 'b', 'c', 'd')
  const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 1, replicas: 3 })
  const managed = { balanceLeaders: false }
  const stores: Kv[] = []
  for (const id of ['a', 'b', 'c', 'd']) {
    const timing = { electionTimeoutMs: 300, heartbeatIntervalMs: 100 }
    const consensus = raft({ ...timing, priority: id === 'a' ? 2 : 1 })
    stores.push(await still.store(id, { partitioner, managed, consensus }))
  }
  const { admin } = stores[1] as Kv
  await still.run(admin.join('d'))
  await still.run(admin.drain('a'))
  await pass(still.clock, 20_000, 50)
  const { shards, map } = await still.run(admin.placement())
  expect([shards[0]?.voters, map?.hosts]).toEqual(Array(2).fill(['b', 'c', 'd']))
})
