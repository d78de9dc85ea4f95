// Replicas whose quorum options differ exchange no consensus messages, and name the difference.
import type { ConsensusFactory } from '@quorate/core'
import { createKv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { replicate, switchable } from '@quorate/runtime'
import { afterEach, expect, test } from 'vitest'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'

let world: ManualHosts
const add = (id: string) => world.run(world.counters[id]!.add(1))
const status = (id: string) => world.counters[id]!.replica.consensus()

async function start(ids: readonly string[], consensus: ConsensusFactory): Promise<void> {
  world.consensus = consensus
  await world.start(ids)
}

afterEach(() => world.stop(Object.keys(world.hosts)))

const slack = raft({ commitSlack: 1 })
const flexible = paxos({ quorums: { prepare: 1, accept: 3 } })

test.each([
  [raft(), slack, 'raft({ commitSlack: 1 })'],
  [paxos(), flexible, 'paxos({ quorums: { prepare: 1, accept: 3 } })'],
])(
  'a host with other quorums is left out until it is corrected (%#)',
  async (usual, other, text) => {
    world = new ManualHosts(usual)
    await start(['a', 'b'], usual)
    await start(['c'], other)
    expect(await add('a')).toBe(1)
    const { epoch } = status('a')
    await expect(add('c')).rejects.toThrow(`with majority quorums, but host c with ${text}`)
    expect([status('c').commitIndex, status('a').epoch]).toEqual([0, epoch])
    await world.stop(['c'])
    await start(['c'], usual)
    expect(await add('c')).toBe(2)
  },
)

test('a replica that reopens with majority quorums on the same connection is refused', async () => {
  world = new ManualHosts(slack)
  await world.start(VOTERS)
  expect(await add('a')).toBe(1)
  await world.elect('a')
  await world.run(world.counters['c']!.replica.close())
  const options = { group: 'g', consensus: raft(), voters: VOTERS, ...counter }
  world.counters['c'] = await world.run(replicate(world.hosts['c']!, options))
  await expect(add('c')).rejects.toThrow('raft({ commitSlack: 1 }), but host c with majority')
})

test('only the current algorithm counts, so hosts can prepare a change one at a time', async () => {
  world = new ManualHosts(switchable(paxos(), raft()))
  await world.start(VOTERS)
  for (const [at, id] of VOTERS.entries()) {
    await world.stop([id])
    await start([id], switchable(paxos(), slack))
    expect(await add(id)).toBe(at + 1)
  }
  await world.run(world.counters['a']!.changeConsensus('raft'))
  for (const [at, id] of VOTERS.entries()) expect(await add(id)).toBe(at + 4)
  await world.stop(['c'])
  await start(['c'], switchable(paxos(), raft()))
  await expect(add('c')).rejects.toThrow('commitSlack: 1')
})

test('a host of a store with other quorums is left out, and its health names the difference', async () => {
  world = new ManualHosts(raft())
  for (const id of VOTERS) await world.host(id)
  const partitioner = hashRing({ members: VOTERS, shards: 2, replicas: 3 })
  const opened = VOTERS.map((id) =>
    createKv({ host: world.hosts[id]!, partitioner, consensus: id === 'c' ? slack : raft() }),
  )
  const stores = await world.run(Promise.all(opened))
  await world.run(stores[0]!.put('key', 'value'))
  await world.clock.advance(3_000)
  const refused = world.hosts['c']!
  expect(refused.health().reasons[0]?.message).toContain('host c with raft({ commitSlack: 1 })')
  expect(refused.replicas().map((replica) => replica.consensus().commitIndex)).toEqual([0, 0])
  await world.run(Promise.all(stores.map((store) => store.close())))
})
