// The first shard map comes from the options. Paxos commits no entry by itself, so the store has to cause its snapshot.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { describe, expect, test } from 'vitest'

const members = ['a', 'b', 'c']

describe.each([
  ['raft', raft],
  ['paxos', paxos],
])('a store on %s whose map has never changed', (_, algorithm) => {
  test.each([
    [3, 1],
    [1, 3],
  ])('keeps its keys when replicas changes from %i to %i', async (before, after) => {
    const still = new StillHosts(...members)
    const start = (id: string, replicas: number) =>
      still.store(id, {
        consensus: algorithm(),
        partitioner: hashRing({ members, shards: 1, replicas }),
        managed: {},
      })
    const first = await start('a', before)
    const stores = [first, await start('b', before), await start('c', before)]
    await still.run(first.put('key', 'value'))
    await pass(still.clock, 5_000, 50)
    for (const store of stores) await still.run(store.close())
    const kv = await start('a', after)
    for (const id of ['b', 'c']) await start(id, after)
    await pass(still.clock, 10_000, 50)
    expect((await still.run(kv.get('key')))?.text()).toBe('value')
    expect((await still.run(kv.admin.placement())).replicas).toBe(before)
  })
})
