// The first members of a shard come from the options, which name others once `replicas` has changed.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import { StillHosts } from '../../../packages/kv/test/support/still-hosts.ts'
import { pass } from '../../../packages/kv/test/support/turns.ts'

const members = ['a', 'b', 'c']

test.each([
  ['raft', raft],
  ['paxos', paxos],
])('a host on %s that first starts with a lower replicas joins its shard', async (_, algorithm) => {
  const still = new StillHosts(...members)
  const ring = (replicas: number) => hashRing({ members, shards: 1, replicas })
  const late = ring(1).owners(0)[0] as string
  const [first, second] = members.filter((id) => id !== late) as [string, string]
  const start = (id: string, replicas: number) =>
    still.store(id, {
      consensus: algorithm(),
      partitioner: ring(replicas),
      managed: { mapHosts: [first] },
    })
  const early = await start(first, 3)
  const stores = [early, await start(second, 3)]
  await still.run(early.put('key', 'value'))
  await pass(still.clock, 3_000, 100)
  for (const store of stores) await still.run(store.close())
  await start(first, 1)
  const other = await start(second, 1)
  const kv = await start(late, 1)
  await pass(still.clock, 8_000, 100)
  expect((await still.run(kv.get('key')))?.text()).toBe('value')
  expect(kv.replica(0)?.consensus().membership.voters).toEqual(members)
  // It counts for the majority.
  await still.run(other.close())
  await still.run(kv.put('key', 'next'))
})

test.each([
  ['raft', raft],
  ['paxos', paxos],
])(
  'a shard on %s begins with a voter that first starts with more replicas',
  async (_, algorithm) => {
    const still = new StillHosts(...members)
    const ring = (replicas: number) => hashRing({ members, shards: 1, replicas })
    const [first, late] = ring(2).owners(0) as [string, string]
    const start = (id: string, replicas: number) =>
      still.store(id, {
        consensus: algorithm(),
        partitioner: ring(replicas),
        managed: { mapHosts: [first] },
      })
    // One of two voters elects no leader, so a host that joins would never be admitted.
    const early = await start(first, 2)
    await pass(still.clock, 4_000, 100)
    await still.run(early.close())
    await start(first, 3)
    const kv = await start(late, 3)
    await pass(still.clock, 8_000, 100)
    await still.run(kv.put('key', 'value'))
    expect(kv.replica(0)?.consensus().membership.voters).toEqual([first, late].toSorted())
  },
)
