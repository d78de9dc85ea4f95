// Drains go around a connected host whose disk hangs.
import { defineStore, hostStore } from '@quorate/cluster'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'

const consensus = raft({ electionTimeoutMs: 1_000, heartbeatIntervalMs: 250 })

test('a drain moves keys, sets and the shard map to a spare if the disk of its target hangs', async () => {
  const ids = ['a', 'b', 'c', 'd', 'e']
  const members = ids.slice(0, 3)
  const still = new StillHosts(...ids)
  const options = {
    consensus,
    partitioner: hashRing({ members, shards: 4, replicas: 3 }),
    managed: { mapHosts: members },
  }
  const first = await still.store('a', options)
  const stores = [first]
  for (const id of ids.slice(1)) stores.push(await still.store(id, options))
  const counters = defineStore({
    name: 'counters',
    partitioner: { shards: 2, shardOf: () => 0 },
    initial: {},
    commands: { touch: () => 1 },
  })
  const open = ({ cluster }: typeof first) => hostStore(cluster, counters)
  for (const store of stores.slice(0, 3).map(open)) await still.run(store.shard(0).touch())
  const { admin } = first
  await still.run(Promise.all([admin.pause(), admin.join('d'), admin.join('e'), admin.drain('c')]))
  for (const store of stores.slice(3)) open(store)
  await pass(still.clock, 3_000, 100)
  still.hanging.add('d')
  await still.run(admin.resume())
  await pass(still.clock, 2_500, 10)
  const during = await still.run(admin.placement())
  for (const group of [during.map, during.shards[0], during.sets?.[0]?.shards[0]])
    expect(group?.move?.to).toContain('d')
  // Far less than `replaceAfterMs`.
  await pass(still.clock, 60_000, 50)
  const { map, shards, sets = [] } = await still.run(admin.placement())
  const all = [...shards, ...sets.flatMap((set) => set.shards)]
  expect(all.map(({ voters }) => voters.join(''))).toEqual(Array(6).fill('abe'))
  expect(map).toEqual({ hosts: ['a', 'b', 'e'] })
})
