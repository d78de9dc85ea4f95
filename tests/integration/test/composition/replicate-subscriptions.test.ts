// Subscriptions to the state and the leadership of a `replicate` group.
import { encodeUtf8 } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import type { Leadership } from '@quorate/runtime'
import { describe, expect, expectTypeOf, test } from 'vitest'
import { ManualHosts, VOTERS } from '../support/manual-hosts.ts'
import type { Counter } from '../support/manual-hosts.ts'

describe.each([raft(), paxos()])('$name', (consensus) => {
  test('watch skips equal and missed results, and continues through failover', async () => {
    const world = new ManualHosts(consensus)
    await world.start(VOTERS)
    await world.elect('a')
    const group = world.counters['b']!
    const tens = group.watch(({ total }) => ({ tens: Math.floor(total / 10) }))
    expect((await world.run(tens.next())).value).toEqual({ tens: 0 })
    const next = tens.next()
    await world.run(group.add(1))
    world.silent.add('a')
    for (let calls = 0; calls < 3; calls++) await world.run(group.add(10))
    await world.clock.advance(200)
    expect((await next).value).toEqual({ tens: 1 })
    expect((await world.run(tens.next())).value).toEqual({ tens: 3 })
  })

  test('watchLeader aborts the signal of a deposed leader while its reader is busy', async () => {
    const world = new ManualHosts(consensus)
    await world.start(VOTERS)
    await world.elect('a')
    const changes = world.counters['a']!.watchLeader()
    const first = (await changes.next()).value as Leadership
    expect([first.leader, first.isLeader, first.signal.aborted]).toEqual(['a', true, false])
    await world.elect('b')
    expect(first.signal.aborted).toBe(true)
    const second = (await changes.next()).value as Leadership
    expect([second.leader, second.isLeader, second.signal.aborted]).toEqual(['b', false, false])
    expect(second.epoch).toBeGreaterThan(first.epoch)
    await world.stop(['a'])
    expect(second.signal.aborted).toBe(true)
  })

  test.each([
    { id: 'a', when: 'leading' },
    { id: 'c', when: 'following' },
    { id: 'c', when: 'cut off' },
  ])('subscriptions throw on a host that is removed while $when', async ({ id, when }) => {
    const world = new ManualHosts(consensus)
    await world.start(VOTERS)
    await world.elect('a')
    const [removed, staying] = [errorsOf(world.counters[id]!), errorsOf(world.counters['b']!)]
    if (when === 'cut off') world.silent.add(id)
    await world.run(world.counters['b']!.removeMember(id))
    await world.clock.advance(3_000)
    world.silent.clear()
    await world.until(() => removed.length === 2)
    await world.stop([id])
    await world.start([id])
    const restarted = errorsOf(world.counters[id]!)
    await world.until(() => restarted.length === 2)
    for (const error of [...removed, ...restarted])
      expect(error).toMatchObject({ code: 'INVALID_MEMBERSHIP' })
    await world.run(world.counters['b']!.addMember(id, `at:${id}`))
    const added = errorsOf(world.counters[id]!)
    await world.clock.advance(3_000)
    expect([...staying, ...added]).toEqual([])
  })

  test('subscriptions of a new host last from before its slow addition until its removal', async () => {
    const world = new ManualHosts(consensus)
    await world.start([...VOTERS, 'd'])
    for (const id of VOTERS) world.hosts[id]!.setPeer('d', 'at:d')
    const errors = errorsOf(world.counters['d']!)
    await world.clock.advance(5_000)
    world.delayMs = 300
    await world.run(world.counters['a']!.addMember('d', 'at:d', { timeoutMs: 30_000 }))
    expect(errors).toEqual([])
    world.delayMs = 0
    await world.run(world.counters['a']!.removeMember('d'))
    await world.until(() => errors.length === 2)
  })
})

/** Reads both kinds of subscription, and collects what they throw. */
function errorsOf(group: Counter): readonly unknown[] {
  const errors: unknown[] = []
  const drain = async (loop: AsyncIterable<unknown>): Promise<void> => {
    for await (const _ of loop);
  }
  for (const loop of [group.watch(({ total }) => total, { mode: 'local' }), group.watchLeader()])
    drain(loop).catch((error: unknown) => errors.push(error))
  return errors
}

async function alone(): Promise<readonly [ManualHosts, Counter]> {
  const world = new ManualHosts(raft())
  await world.start(['a'], ['a'])
  await world.leader()
  return [world, world.counters['a']!]
}

test.each(['return', 'signal', 'close', 'host', 'drop'] as const)(
  'waiting subscriptions end by %s',
  async (how) => {
    const [world, group] = await alone()
    const abort = new AbortController()
    const { signal } = abort
    const loops = [group.watch(() => undefined, { signal }), group.watchLeader({ signal })]
    for (const loop of loops)
      expect(await world.run<object>(loop.next())).toMatchObject({ done: false })
    const waiting = Promise.all(loops.map((loop) => loop.next()))
    const ends = {
      return: () => Promise.all(loops.map((loop) => loop.return!())),
      signal: async () => abort.abort(),
      close: () => group.close(),
      host: () => world.hosts['a']!.close(),
      drop: () => world.hosts['a']!.dropReplica('g'),
    }
    await world.run<unknown>(ends[how]())
    expect(await world.run(waiting)).toMatchObject([{ done: true }, { done: true }])
  },
)

test('a subscription throws the error of its selector or its replica', async () => {
  const [world, group] = await alone()
  await expect(world.run(group.watch(() => BigInt('x')).next())).rejects.toThrow(SyntaxError)
  const changes = group.watchLeader()
  await changes.next()
  const ends = Promise.allSettled([changes.next(), group.replica.propose(encodeUtf8('{}'))])
  expect((await world.run(ends))[0]).toMatchObject({ reason: { code: 'STATE_MACHINE_FAILED' } })
})

test('without a quorum, only a local watch has a first result', async () => {
  const world = new ManualHosts(raft())
  await world.start(['a'])
  const first = (mode?: 'local'): Promise<unknown> =>
    world.run(world.counters['a']!.watch(({ total }) => total, { mode, timeoutMs: 500 }).next())
  await expect(first()).rejects.toMatchObject({ code: 'TIMEOUT' })
  expect(await first('local')).toMatchObject({ value: 0 })
})

test('a command may have the name of a group method', async () => {
  const [world] = await alone()
  const options = { group: 'films', consensus: raft(), voters: ['a'], initial: [] as string[] }
  const films = await world.run(
    replicate(world.hosts['a']!, {
      ...options,
      commands: { watch: (seen, title: string) => seen.push(title) },
    }),
  )
  expectTypeOf(films.watch).toEqualTypeOf<(title: string) => Promise<number>>()
  expect(await world.run(films.watch('M'))).toBe(1)
})
