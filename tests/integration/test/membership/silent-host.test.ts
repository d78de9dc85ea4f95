// What a composed host prints and reports about its peers, on a manual clock.
import { format } from 'node:util'
import { silentLogger } from '@quorate/core'
import type { TransportHandlers } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { memoryNetwork } from '@quorate/transport-memory'
import { beforeEach, expect, test, vi } from 'vitest'
import { ManualHosts, VOTERS } from '../support/manual-hosts.ts'

let printed: string[] = []
beforeEach(() => {
  printed = []
  const spy = vi
    .spyOn(console, 'error')
    .mockImplementation((...all) => printed.push(format(...all)))
  return () => spy.mockRestore()
})

function withDefaultLogger(): ManualHosts {
  const world = new ManualHosts(raft())
  world.options = { logger: undefined }
  return world
}

test('a staggered start, a rolling restart and a removal print nothing', async () => {
  const world = withDefaultLogger()
  for (const id of VOTERS) {
    await world.start([id])
    await world.clock.advance(4_000)
  }
  for (const id of VOTERS) {
    await world.stop([id])
    await world.clock.advance(8_000)
    await world.start([id])
    await world.run(world.hosts[id]!.ready())
  }
  await world.run(world.counters['a']!.removeMember('c'))
  await world.stop(['c'])
  await world.clock.advance(20_000)
  await world.stop(['a', 'b'])
  await world.clock.advance(20_000)
  expect(printed).toEqual([])
})

test('each lasting outage of a peer prints one line, except with silentLogger', async () => {
  const world = withDefaultLogger()
  await world.start(['a'])
  world.options = { logger: silentLogger }
  await world.start(['b'])
  await world.clock.advance(40_000)
  expect(printed).toEqual([expect.stringMatching(/^quorate: host a: no connection to peer c .*$/)])
  await world.start(['c'])
  await world.clock.advance(1_000)
  await world.stop(['c'])
  await world.clock.advance(40_000)
  expect(printed).toHaveLength(2)
})

test('a failed dial is added to a refusal, and a connection clears both', async () => {
  const world = new ManualHosts(raft())
  const transport = memoryNetwork({ clock: world.clock }).transport()
  const start = vi.spyOn(transport, 'start')
  world.options = { ...world.options, transport }
  await world.start(['a'])
  const handlers = start.mock.lastCall?.[1] as Required<TransportHandlers>
  const unreachable = async () => {
    await world.clock.settle()
    return world.hosts['a']!.health().unreachablePeers
  }
  handlers.onDialFailed('b', 'outdated')
  handlers.onRefused('b', 'wrong secret')
  handlers.onDialFailed('b', 'port closed')
  expect(await unreachable()).toEqual([{ peer: 'b', message: 'wrong secret; port closed' }])
  handlers.onPeer('b', 'reachable')
  expect(await unreachable()).toBeUndefined()
})

test.each([raft(), paxos()])(
  'with $name, a voter without a leader quotes the voter that waits to be admitted',
  async (consensus) => {
    const world = new ManualHosts(consensus)
    await world.start(['a', 'b'])
    await world.run(world.counters['a']!.add(1))
    await world.stop(['a'])
    await world.start(['c'])
    await world.clock.advance(10_000)
    const quote = `voter c has no vote yet, and says of itself: (${world.hosts['c']!.health().pendingGroups?.[0]?.message})`
    expect(world.hosts['b']!.health().reasons[0]?.message).toBe(quote)
    const failure = await world.run(world.counters['b']!.add(1)).catch(String)
    expect(failure).toContain(quote)
    expect(failure).not.toContain('check that a majority')

    await world.start(['a'])
    await world.run(Promise.all(VOTERS.map((id) => world.hosts[id]!.ready())))
    expect(world.hosts['b']!.health()).toEqual({ status: 'ok', reasons: [] })
  },
)
