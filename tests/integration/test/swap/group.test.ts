// A running group of `replicate` changes its algorithm.
import type { ConsensusFactory } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { switchable } from '@quorate/runtime'
import { describe, expect, test } from 'vitest'
import { ManualHosts, VOTERS } from '../support/manual-hosts.ts'

function algorithmsOf(world: ManualHosts, ids: readonly string[] = VOTERS): unknown[] {
  return ids.map((id) => world.counters[id]!.replica.consensus().algorithm)
}

async function started(
  consensus: ConsensusFactory,
  ids: readonly string[] = VOTERS,
): Promise<ManualHosts> {
  const world = new ManualHosts(consensus)
  await world.start(ids, ids)
  await world.run(world.counters['a']!.add(1))
  return world
}

async function restart(
  world: ManualHosts,
  ids: readonly string[],
  consensus: ConsensusFactory,
): Promise<void> {
  await world.stop(ids)
  world.consensus = consensus
  await world.start(ids)
}

describe.each<[string, string, ConsensusFactory, ConsensusFactory]>([
  ['raft', 'paxos', raft(), paxos()],
  ['paxos', 'raft', paxos(), raft()],
])('from %s to %s', (from, to, first, second) => {
  const both = switchable(first, second)

  test('a plain group swaps once every host has switchable, and keeps the algorithm after a restart', async () => {
    const world = await started(first)
    await restart(world, ['a', 'b'], both)
    await expect(world.run(world.counters['a']!.changeConsensus(to))).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringContaining('host c cannot change'),
    })
    await restart(world, ['c'], both)
    await world.run(world.counters['a']!.changeConsensus(to))
    await restart(world, VOTERS, both)
    expect([await world.run(world.counters['c']!.add(1)), algorithmsOf(world)]).toEqual([
      2,
      [to, to, to],
    ])
    await expect(restart(world, ['a'], first)).rejects.toThrow(`switchable(${from}(), …)`)
  })

  test('a group that has not swapped returns to the plain algorithm', async () => {
    const world = await started(both)
    await restart(world, VOTERS, first)
    expect(await world.run(world.counters['b']!.add(1))).toBe(2)
  })

  test('the other algorithm alone is refused with the remedy', async () => {
    await expect(restart(await started(first), ['a'], second)).rejects.toMatchObject({
      code: 'STORAGE_ALGORITHM_MISMATCH',
      message: expect.stringContaining(`switchable(${from}(), ${to}())`),
    })
  })

  test.each([1, 2, 3])(
    '%i voters keep their leader, and apply each command once during ten swaps',
    async (count) => {
      const ids = VOTERS.slice(0, count)
      const world = await started(both, ids)
      const [leader, group] = [await world.leader(), world.counters[ids.at(-1)!]!]
      world.delayMs = 2
      for (let round = 0; round < 10; round++) {
        const { epoch } = group.replica.consensus()
        const next = round % 2 === 0 ? to : from
        const write = async (): Promise<void> => {
          for (let left = 10; left > 0; left--) await group.add(1)
        }
        await world.run(Promise.all([group.changeConsensus(next), write(), write()]))
        expect(group.replica.consensus()).toMatchObject({ algorithm: next, leader })
        expect(group.replica.consensus().epoch).toBeGreaterThan(epoch)
      }
      expect(await world.run(group.read(({ total }) => total))).toBe(201)
    },
  )

  test('a hibernating group swaps', async () => {
    const world = await started(both)
    await world.clock.advance(60_000)
    await world.run(world.counters['b']!.changeConsensus(to))
    expect(algorithmsOf(world)).toEqual([to, to, to])
  })

  test('a swap names a member that is down, and does not happen later', async () => {
    const world = await started(both)
    await world.stop(['c'])
    await expect(world.run(world.counters['a']!.changeConsensus(to))).rejects.toThrow(
      'host c is unreachable',
    )
    await world.start(['c'])
    await world.clock.advance(5_000)
    expect(algorithmsOf(world)).toEqual([from, from, from])
  })

  test('after a swap, a new member and a wiped member join and vote', async () => {
    const world = await started(both)
    await world.run(world.counters['a']!.changeConsensus(to))
    await world.start(['d'])
    await world.run(world.counters['a']!.addMember('d', 'd'))
    await world.stop(['c'])
    world.wipe(['c'])
    await world.start(['c'])
    await world.run(world.hosts['c']!.ready())
    await world.stop(['a'])
    expect([await world.run(world.counters['d']!.add(1)), algorithmsOf(world, ['c', 'd'])]).toEqual(
      [2, [to, to]],
    )
  })
})

test.each<[string, unknown, string]>([
  ['a function', paxos, 'pass algorithms'],
  ['the same algorithm', raft(), 'each algorithm once'],
  ['a nested call', switchable(paxos()), 'nesting'],
  ['a core with unordered epochs', { ...paxos(), hasOrderedEpochs: false }, 'hasOrderedEpochs'],
  ['a core without recovery', { ...paxos(), recovery: undefined }, 'recovery.takeOver'],
])('switchable refuses %s', (_, other, reason) => {
  expect(() => switchable(raft(), other as ConsensusFactory)).toThrow(reason)
})

test('an unknown algorithm is refused with the available ones', async () => {
  const world = await started(switchable(raft(), paxos()), ['a'])
  await expect(world.counters['a']!.changeConsensus('zab')).rejects.toThrow('has only raft, paxos')
})
