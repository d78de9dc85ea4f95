// When a successor is told that it leads after a fast failover (ADR 110), on whole hosts. All times are simulated.
import type { ConsensusFactory } from '@quorate/core'
import { createKv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { RaftOptions } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import type { Leadership, WatchLeaderOptions } from '@quorate/runtime'
import { describe, expect, test } from 'vitest'
import { VOTERS } from '../support/manual-hosts.ts'
import { IDLE_MS, WatchedHosts } from './watched-hosts.ts'

const FIVE = [...VOTERS, 'd', 'e']

async function started(consensus: ConsensusFactory, voters = VOTERS): Promise<WatchedHosts> {
  const world = new WatchedHosts(consensus)
  await world.start(voters, voters)
  await world.elect('a')
  return world
}

describe.each<{ name: string; algorithm: (options?: RaftOptions) => ConsensusFactory }>([
  { name: 'raft', algorithm: raft },
  { name: 'paxos', algorithm: paxos },
])('$name', ({ algorithm }) => {
  test.each(VOTERS)('one watcher on %s keeps hibernation from delaying a successor', async (id) => {
    const world = await started(algorithm())
    world.watch(id)
    expect(await world.hibernatingMs(IDLE_MS)).toBe(0)
    world.refuse('a')
    expect(
      await world.msUntil(() => world.told.size === 1 && !world.told.has('a')),
    ).toBeLessThanOrEqual(1_500)
    expect(world.mostTold).toBe(1)
  })

  test.each(['a', 'b'])('a watcher on %s wakes a hibernating group', async (id) => {
    const world = await started(algorithm())
    await world.clock.advance(IDLE_MS)
    expect(await world.hibernatingMs(1_000)).toBe(1_000)
    world.watch(id)
    await world.clock.advance(10)
    world.refuse('a')
    expect(await world.msUntil(() => world.hasSuccessor)).toBeLessThanOrEqual(1_500)
  })

  test('a group hibernates again after its last watcher has left', async () => {
    const world = await started(algorithm())
    const watchers = [world.watch('b'), world.watch('b'), world.watch('c')]
    for (const watcher of watchers) {
      expect(await world.hibernatingMs(IDLE_MS)).toBe(0)
      watcher.stop()
    }
    await world.clock.advance(IDLE_MS)
    expect(await world.hibernatingMs(1_000)).toBe(1_000)
  })

  test('a watcher wakes a group that hibernates within an election timeout', async () => {
    const world = await started(algorithm({ hibernateAfterMs: 200 }))
    world.watch('b')
    expect(await world.hibernatingMs(5_000)).toBe(0)
  })

  test('watchLeader and the event name a successor only after its predecessor has stepped down', async () => {
    const world = await started(algorithm())
    const watchers = VOTERS.map((id) => world.watch(id))
    const leading = (): boolean[] => watchers.map(({ isLeader }) => isLeader)
    await world.clock.advance(IDLE_MS)
    world.refuse('a')
    await world.clock.advance(400)
    const successor = await world.leader()
    expect(await world.run(world.counters[successor]!.add(1))).toBe(1)
    expect([leading(), [...world.told]]).toEqual([[true, false, false], ['a']])
    await world.msUntil(() => world.hasSuccessor)
    expect(leading()).toEqual(VOTERS.map((id) => id === successor))
    expect(world.mostTold).toBe(1)
  })

  test('a watcher that subscribes to a provisional leader waits too', async () => {
    const world = await started(algorithm())
    world.refuse('a')
    const watcher = world.watch(await world.leader())
    await world.clock.settle()
    expect(watcher.values).toMatchObject([{ leader: undefined, isLeader: false }])
  })

  test('the event does not name a successor while a hibernating predecessor leads', async () => {
    const world = await started(algorithm())
    await world.clock.advance(IDLE_MS)
    world.refuse('a')
    await world.msUntil(() => world.hasSuccessor)
    expect(world.mostTold).toBe(1)
  })

  test('the option provisional reports a successor at once, and only once', async () => {
    const world = await started(algorithm())
    const watchers = ['b', 'c'].map((id) => world.watch(id, { provisional: true }))
    await world.clock.advance(IDLE_MS)
    world.refuse('a')
    expect(
      await world.msUntil(() => watchers.some(({ isLeader }) => isLeader)),
    ).toBeLessThanOrEqual(400)
    await world.clock.advance(3_000)
    const leading = watchers.flatMap(({ values }) => values.filter(({ isLeader }) => isLeader))
    expect(leading.map(({ leader, signal }: Leadership) => [leader, signal.aborted])).toEqual([
      [await world.leader(), false],
    ])
  })

  test.each([VOTERS, FIVE].map((voters) => ({ voters })))(
    'a successor among $voters stops waiting once its predecessor has responded',
    async ({ voters }) => {
      const world = await started(algorithm(), voters)
      await world.clock.advance(5_000)
      world.silent.add('e')
      world.refuse('a')
      const { replica } = world.counters[await world.leader()]!
      const events: unknown[] = []
      await world.clock.advance(100)
      replica.on('leadership', ({ role }) => events.push(role))
      expect(replica.consensus().isProvisional).toBe(true)
      world.reconnect('a')
      expect(await world.msUntil(() => world.hasSuccessor)).toBeLessThanOrEqual(300)
      expect(replica.consensus().isProvisional).toBeUndefined()
      await world.clock.advance(3_000)
      expect([events, world.mostTold]).toEqual([['leader'], 1])
    },
  )

  test('a store serves calls on a provisional leader, which emits its event later', async () => {
    const world = new WatchedHosts(algorithm())
    const partitioner = hashRing({ members: VOTERS, shards: 1, replicas: 3 })
    const hosts = []
    for (const id of VOTERS) hosts.push(await world.host(id))
    const stores = await world.run(
      Promise.all(hosts.map((host) => createKv({ host, consensus: algorithm(), partitioner }))),
    )
    await world.run(stores[0]!.put('key', 'before'))
    await world.clock.advance(3_000)
    const { group } = stores[0]!.replica(0)!
    const told: string[] = []
    for (const [at, kv] of stores.entries())
      kv.on('leadership', ({ leader }) => void (leader === VOTERS[at] && told.push(leader!)))
    world.refuse(await world.leader(group))
    const survivors = stores.filter((_, at) => !world.silent.has(VOTERS[at]!))
    const refusedMs = world.clock.now()
    await world.run(Promise.all(survivors.map((kv) => kv.put('key', 'after'))))
    expect(world.clock.now() - refusedMs).toBeLessThanOrEqual(400)
    expect(told).toEqual([])
    await world.clock.advance(1_500)
    expect(told).toEqual([await world.leader(group)])
  })

  test('the second successor in a row also waits for the first leader', async () => {
    const world = await started(algorithm(), FIVE)
    await world.clock.advance(5_000)
    world.refuse('a')
    const first = await world.leader()
    await world.clock.advance(150)
    world.refuse(first)
    const { replica } = world.counters[await world.leader()]!
    world.reconnect(first)
    await world.clock.advance(250)
    expect(world.counters[first]!.replica.consensus().role).toBe('follower')
    expect(replica.consensus().isProvisional).toBe(true)
    expect([...world.told]).toEqual(['a'])
    await world.msUntil(() => world.hasSuccessor)
    expect(world.mostTold).toBe(1)
  })
})

test('a watcher wakes its group although quorum reads bypass the leader', async () => {
  const world = await started(paxos({ quorumReads: true }))
  world.watch('b')
  // The other follower hibernates until the next heartbeat.
  expect(await world.hibernatingMs(IDLE_MS)).toBeLessThanOrEqual(100)
})

test('watchLeader refuses a value of provisional that is not a boolean', async () => {
  const world = await started(raft())
  const options = { provisional: 'false' } as unknown as WatchLeaderOptions
  expect(() => world.counters['a']!.watchLeader(options)).toThrow('must be true or false')
})
