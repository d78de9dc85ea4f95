// The first members of a shard come from the options, which name others once `replicas` has changed.
import type { NodeId, Partitioner } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { describe, expect, test, vi } from 'vitest'

const members = ['a', 'b', 'c', 'd', 'e']
const table = (replicas: number): Partitioner => rangeTable({ members, splits: [], replicas })
/** In the order in which a higher `replicas` adds them. */
const [one, two, three, four, five] = table(5).owners(0) as [NodeId, NodeId, NodeId, NodeId, NodeId]

const votersAt = (kv: HostedKv): readonly NodeId[] | undefined =>
  kv.replica(0)?.consensus().membership.voters

/** An empty host needs responses from a majority: `witnesses` hold no replica, and run only until it has them. */
type Start = (id: NodeId, replicas: number, witnesses?: readonly NodeId[]) => Promise<HostedKv>

/** Starts the host of the map and a late voter, with more replicas than before. The shard needs both. */
async function expectLateVote(
  still: StillHosts,
  start: Start,
  witnesses = [four, five],
): Promise<void> {
  await start(one, 5)
  const kv = await start(three, 5, witnesses)
  await pass(still.clock, 10_000, 100)
  expect((await still.run(kv.get('a')))?.text()).toBe('value')
  await still.run(kv.put('a', 'next'))
}

describe.each([
  ['raft', raft],
  ['paxos', paxos],
])('a host on %s that first starts after replicas has changed', (_, algorithm) => {
  function hosts(
    mapHost: NodeId,
    replaceAfterMs?: number,
  ): {
    readonly still: StillHosts
    readonly start: Start
  } {
    const still = new StillHosts(...members)
    const managed = { mapHosts: [mapHost], replaceAfterMs }
    const start: Start = async (id, replicas, witnesses = []) => {
      const others: HostedKv[] = []
      for (const witness of witnesses) others.push(await start(witness, replicas))
      const kv = await still.store(id, {
        consensus: algorithm(),
        partitioner: table(replicas),
        managed,
      })
      if (others.length > 0) await still.run(kv.identity.decided)
      for (const other of others) await still.run(other.close())
      return kv
    }
    return { still, start }
  }

  test('founds no second group', async () => {
    const { still, start } = hosts(two)
    const early = await start(two, 3)
    const stores = [early, await start(three, 3, [four, five])]
    await still.run(early.put('key', 'value'))
    await pass(still.clock, 3_000, 100)
    for (const store of stores) await still.run(store.close())
    await start(two, 1)
    const other = await start(three, 1)
    const kv = await start(one, 1, [four, five])
    await pass(still.clock, 8_000, 100)
    expect((await still.run(kv.get('key')))?.text()).toBe('value')
    expect(votersAt(kv)).toEqual([one, two, three].toSorted())
    // It counts for the majority.
    await still.run(other.close())
    await still.run(kv.put('key', 'next'))
  })

  test('begins a shard that needs its vote', async () => {
    const { still, start } = hosts(one)
    // One of two voters elects no leader, so a host that joins would never be admitted.
    const early = await start(one, 2, [four, five])
    await pass(still.clock, 4_000, 100)
    await still.run(early.close())
    await start(one, 3)
    const kv = await start(two, 3, [four, five])
    await pass(still.clock, 8_000, 100)
    await still.run(kv.put('key', 'value'))
    expect(votersAt(kv)).toEqual([one, two].toSorted())
  })

  test('votes in a shard that has been split, while another voter is down', async () => {
    const { still, start } = hosts(one)
    const early = await start(one, 3)
    const stores = [early, await start(two, 3, [four, five])]
    await still.run(early.put('a', 'value'))
    await still.run(early.admin.split('m'))
    await pass(still.clock, 6_000, 100)
    for (const store of stores) await still.run(store.close())
    await expectLateVote(still, start)
  })

  test('votes in a shard whose split was abandoned, while another voter is down', async () => {
    const { still, start } = hosts(one, 4_000)
    const stores: HostedKv[] = []
    // An abandonment needs the features of all hosts. Without the map, the late one founds nothing.
    const late = await start(three, 3)
    for (const id of members) if (id !== one && id !== three) stores.push(await start(id, 3))
    await pass(still.clock, 4_000, 100)
    await still.run(late.close())
    const early = await start(one, 3)
    await still.run(early.admin.pause())
    await still.run(early.put('a', 'value'))
    vi.spyOn(await still.host(two), 'createReplica').mockRejectedValue(
      new Error('it does not open'),
    )
    await still.run(early.admin.split('m'))
    await pass(still.clock, 20_000, 100)
    expect((await still.run(early.admin.placement())).shards[0]?.epoch).toBe(3)
    for (const store of [early, ...stores]) await still.run(store.close())
    await expectLateVote(still, start, [])
  })

  test('votes in a shard that has been moved, while another voter is down', async () => {
    const { still, start } = hosts(one)
    const early = await start(one, 3)
    const stores = [early, await start(two, 3), await start(four, 3)]
    await still.run(early.put('a', 'value'))
    await still.run(early.admin.pause())
    await still.run(early.admin.move(0, two, four))
    await pass(still.clock, 10_000, 100)
    const [moved] = (await still.run(early.admin.placement())).shards
    expect(moved).toMatchObject({ epoch: 2, firstVoters: [one, two, three].toSorted() })
    for (const store of stores) await still.run(store.close())
    await expectLateVote(still, start, [two, five])
  })
})
