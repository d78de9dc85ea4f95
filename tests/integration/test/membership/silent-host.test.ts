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

test('each lasting outage of a peer prints its start and its end, except with silentLogger', async () => {
  const world = withDefaultLogger()
  await world.start(['a'])
  world.options = { logger: silentLogger }
  await world.start(['b'])
  await world.clock.advance(40_000)
  expect(printed).toEqual([expect.stringMatching(/^quorate: host a: no connection to peer c .*$/)])
  await world.start(['c'])
  await world.clock.advance(1_000)
  expect(printed.slice(1)).toEqual([expect.stringContaining('connected to peer c again')])
  await world.stop(['c'])
  await world.clock.advance(40_000)
  expect(printed).toHaveLength(3)
})

test('a blocked event loop is printed with its time', async () => {
  const world = withDefaultLogger()
  await world.start(['a', 'b', 'c'])
  await world.clock.advance(5_000)
  const now = world.clock.now.bind(world.clock)
  vi.spyOn(world.clock, 'now').mockImplementation(() => now() + 2_000)
  await world.clock.advance(1_000)
  expect(printed).toContainEqual(
    expect.stringMatching(/the event loop was blocked[^]*time\W+\d{4}-/),
  )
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
    await world.start(VOTERS)
    await world.run(world.counters['a']!.add(1))
    await world.stop(['a', 'c'])
    world.wipe(['c'])
    await world.clock.advance(10_000)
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

test.each([raft(), paxos()])(
  'with $name, every host names the remedy when a majority has lost its data',
  async (consensus) => {
    const world = new ManualHosts(consensus)
    const failureOn = (id: string) => world.run(world.counters[id]!.add(1)).catch(String)
    const restartEmpty = async (ids: readonly string[]): Promise<void> => {
      await world.stop(ids)
      world.wipe(ids)
      await world.start(ids)
    }
    await world.start(VOTERS)
    await world.run(world.counters['a']!.add(1))
    await world.run(Promise.all(VOTERS.map((id) => world.hosts[id]!.ready())))
    await restartEmpty(['b', 'c'])
    await world.clock.advance(10_000)
    const remedy = 'recover from quorum loss, or with memory storage stop all hosts at once'
    const failure = await failureOn('a')
    expect(failure).toContain(`connected voters have lost their data (b, c): ${remedy}`)
    expect(failure).not.toContain('start the other voters')
    expect(await failureOn('b')).toContain(`if a majority has lost its data, ${remedy}`)

    await restartEmpty(VOTERS)
    expect(await world.run(world.counters['a']!.add(1))).toBe(1)
  },
)
