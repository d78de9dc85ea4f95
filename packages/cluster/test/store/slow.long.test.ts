// Slow and endless commands, timers, queries and migrations on simulated hosts.
import { Blocking } from '@quorate/test-support/cluster/blocking'
import { expect, test } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { machineOf, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

const [SLOW, ENDLESS] = [2_500, 1e9]
const CALL = { timeoutMs: 40_000 }

function open(cluster: Cluster, blocking: Blocking, changes: object) {
  blocking.install(cluster.host)
  const definition = defineStore({
    name: 'jobs',
    functionTimeoutMs: 4_000,
    migrationTimeoutMs: 9_000,
    initial: { count: 0 },
    commands: {
      add: (state) => ++state.count,
      work(state, durations: number[]) {
        state.count++
        blocking.spend('work', durations.pop()!)
        return state.count
      },
      plan(_, ms: number) {
        this.schedule('job', 500, 'work', [ms])
      },
    },
    queries: {
      count: (state) => state.count,
      scan(state, ms: number) {
        blocking.spend('scan', ms)
        return state.count
      },
    },
    ...changes,
  })
  return hostStore(cluster, definition)
}

type Jobs = ReturnType<typeof open>
interface Scene extends World<Jobs> {
  readonly blocking: Blocking
  readonly shard: (id?: string) => ReturnType<Jobs['shard']>
  /** Waits for the long run with this index, and resolves with its host and the two others. */
  readonly blocked: (run?: number) => Promise<[string, string, string]>
  readonly deploy: (hosts: string, changes: object) => Promise<void>
}

function scene(scenario: (scene: Scene) => Promise<void>, shards = 1): Promise<void> {
  const [blocking, changes] = [new Blocking(), new Map<string, object>()]
  return simulated(
    (cluster) => open(cluster, blocking, { shards, ...changes.get(cluster.host.id) }),
    async (world) => {
      blocking.sim = world.sim
      await world.on('a').part.all(CALL).count()
      await scenario({
        ...world,
        blocking,
        shard: (id = 'a') => world.on(id).part.shard(0, CALL),
        async blocked(run = 0) {
          await world.eventually(() => expect(blocking.long()[run]).toBeDefined())
          const { host } = blocking.long()[run]!
          return [host, ...['a', 'b', 'c'].filter((id) => id !== host)] as never
        },
        async deploy(hosts, next) {
          for (const id of hosts) {
            changes.set(id, next)
            world.sim.crash(id)
            await world.start(id)
          }
        },
      })
    },
  )
}

const messageOf = (call: Promise<unknown>): Promise<unknown> =>
  call.catch((error: Error) => error.message)
const migrating = ({ spend }: Blocking, ms: number): object => ({
  version: 2,
  migrations: { 2: (state: { count: number }) => spend(`${(state.count += 100)}`, ms) },
})

test('a slow command takes effect once, with its original arguments, between its neighbours', () =>
  scene(async ({ shard, blocking, blocked }) => {
    await shard().add()
    const calls = Promise.all([shard().add(), shard().work([SLOW])])
    const [, other] = await blocked()
    expect([await shard(other).add(), await calls]).toEqual([4, [2, 3]])
    expect(blocking.long()).toHaveLength(1)
  }))

test('an endless command is undone, fails by name, and starts on one host', () =>
  scene(async ({ shard, blocking, on }) => {
    await expect(shard().work([ENDLESS])).rejects.toThrow('"work" did not finish within 4000 ms')
    expect(await shard().add()).toBe(1)
    expect(new Set(blocking.starts.map(({ host }) => host)).size).toBe(1)
    expect(await on('a').cluster.admin.verify()).toMatchObject([{ problems: [] }])
  }))

test('a slow timer holds its namesakes in other shards, but not their other commands', () =>
  scene(async ({ on, blocking, blocked, eventually, pass, sim }) => {
    await on('a').part.shard(0, CALL).plan(3_900)
    const { part } = on((await blocked())[1])
    await pass(1_000)
    await part.shard(1, CALL).plan(SLOW)
    expect(sim.nowMs).toBeLessThan(blocking.starts[0]!.untilMs - 500)
    await eventually(async () => expect(await part.all(CALL).count()).toEqual([1, 1]))
    expect(blocking.starts).toHaveLength(2)
    expect(blocking.starts[1]!.fromMs).toBeGreaterThanOrEqual(blocking.starts[0]!.untilMs)
  }, 2))

test('slow timers that start in all shards at once each run once', () =>
  scene(async ({ on, blocking, eventually }) => {
    const { part } = on('a')
    await Promise.all([0, 1, 2].map((at) => part.shard(at, CALL).plan(SLOW)))
    await eventually(async () => expect(await part.all(CALL).count()).toEqual([1, 1, 1]))
    expect(blocking.starts).toHaveLength(3)
  }, 3))

test.each([
  ['its limit', false],
  ['the restart of its host', true],
])('a claim of release 0.4.0 ends with %s', (_, isOwn) =>
  scene(async ({ on, shard, sim, pass }) => {
    await shard().add()
    const claim = { host: isOwn ? 'b' : 'gone', limitMs: 4_000, subject: { name: 'work' } }
    const machines = ['a', 'b', 'c'].map((id) => machineOf(on(id).part))
    await pass(1_000)
    for (const machine of machines) {
      machine.ledger = { ...machine.ledger!, migrator: JSON.stringify(claim) }
      machine.onChange()
    }
    const beganMs = sim.nowMs
    expect([await shard().add(), sim.nowMs - beganMs > 18_000]).toEqual([2, !isOwn])
  }),
)

test.each(['restart', 'loss'])('a slow timer takes effect once after the %s of its host', (fate) =>
  scene(async ({ shard, blocking, blocked, sim, deploy, on }) => {
    await shard().plan(SLOW)
    const [host, other] = await blocked()
    sim.crash(host, true)
    // The proposal that the simulation has let through early must lose to a new leader.
    await shard(other).count()
    if (fate === 'restart') await deploy('abc', {})
    await on(other).part.shard(0, { timeoutMs: 15_000 }).add()
    await blocked(1)
    expect([await shard(other).add(), blocking.long().length]).toEqual([3, 2])
  }),
)

test('a timer fails at its second interruption', () =>
  scene(async ({ shard, blocking, blocked, sim, deploy, pass, on }) => {
    await shard().plan(ENDLESS)
    for (const run of [0, 1]) {
      const [host, second] = await blocked(run)
      await pass(1_500)
      sim.crash(host, true)
      await shard(second).count()
      await deploy(host, {})
    }
    await pass(8_000)
    expect([await shard().add(), blocking.long().length]).toEqual([1, 2])
    expect(JSON.stringify(machineOf(on('a').part).tree.root)).toContain('its host failed')
    expect(await on('a').cluster.admin.verify()).toMatchObject([{ problems: [] }])
  }))

test('a stopped timer is not tried again if its host fails before it has logged the failure', () =>
  scene(async ({ shard, blocking, blocked, sim, pass }) => {
    await shard().plan(ENDLESS)
    const [host, other] = await blocked()
    sim.after(blocking.starts[0]!.untilMs - sim.nowMs + 0.01, () => sim.crash(host, true))
    await pass(12_000)
    expect([await shard(other).add(), blocking.long().length]).toEqual([1, 1])
  }))

test('a release with a new field waits for a slow command', () =>
  scene(async ({ shard, blocking, blocked, deploy }) => {
    await shard().plan(3_900)
    const [, second, third] = await blocked()
    await deploy(second + third, { initial: { count: 0, more: 0 } })
    expect([await shard(second).count(), blocking.long().length]).toEqual([1, 1])
  }))

test('retries and watches do not carry an endless query to another host, and other queries go on', () =>
  scene(async ({ shard, blocking, blocked, on, sim }) => {
    const first = messageOf(shard().scan(ENDLESS))
    const [, other] = await blocked()
    const watched = messageOf(on(other).part.watch.shard(0, CALL).scan(ENDLESS).next())
    const second = messageOf(shard(other).scan(ENDLESS))
    expect(await shard(other).count()).toBe(0)
    expect(sim.nowMs).toBeLessThan(blocking.long()[0]!.untilMs)
    for (const call of [first, second, watched]) expect(await call).toMatch('"scan" did not finish')
    expect(blocking.starts).toHaveLength(1)
    expect(await shard().scan(SLOW)).toBe(0)
  }))

test.each(['a', 'b', 'c'])(
  'a slow query from host %s runs once per call, and sees earlier commands',
  (id) =>
    scene(async ({ shard, blocking, blocked }) => {
      const first = shard(id).scan(3_900)
      await shard((await blocked())[1]).add()
      const second = shard(id).scan(3_900)
      expect([await first, await second, blocking.starts.length]).toEqual([0, 1, 2])
    }),
)

test('a slow watched query yields its result, and a later subscriber gets a later state', () =>
  scene(async ({ shard, blocked, on }) => {
    const id = ['a', 'b'].find(
      (one) => on(one).cluster.host.replicas().at(-1)!.consensus().leader !== one,
    )!
    const next = () => on(id).part.watch.shard(0, CALL).scan(3_900).next()
    const first = next()
    expect((await blocked())[0]).not.toBe(id)
    await shard(id).add()
    expect(await Promise.all([first, next()])).toMatchObject([{ value: 0 }, { value: 1 }])
  }))

test('a query whose host has failed while running it starts in no other shard', () =>
  scene(async ({ blocking, blocked, on, sim, pass }) => {
    void messageOf(on('a').part.shard(0, CALL).scan(ENDLESS))
    const [host, other] = await blocked()
    await pass(1_500)
    sim.crash(host)
    for (const at of [0, 1, 2])
      await expect(on(other).part.shard(at, CALL).scan(ENDLESS)).rejects.toThrow('"scan" was slow')
    expect(blocking.long()).toHaveLength(1)
  }, 3))

test.each([
  ['runs once', 1],
  ['runs again after a crash', 2],
])('a slow migration %s, and takes effect once', (_, runs) =>
  scene(async ({ shard, blocking, blocked, deploy, sim, on }) => {
    await shard().add()
    await deploy('abc', migrating(blocking, 8_000))
    const [host, other] = await blocked()
    if (runs > 1) sim.crash(host, true)
    const count = await on(other).part.shard(0, { timeoutMs: 60_000 }).add()
    expect([count, blocking.long().length]).toEqual([102, runs])
  }),
)

test('an endless migration blocks one host once, and the old version keeps serving', () =>
  scene(async ({ shard, blocking, deploy, pass, on }) => {
    for (const at of [0, 1, 2]) await on('a').part.shard(at, CALL).add()
    await deploy('ab', migrating(blocking, ENDLESS))
    await pass(20_000)
    expect([await shard('c').add(), blocking.long().length]).toEqual([2, 1])
    expect(JSON.stringify(await on('c').cluster.status())).toContain('raise migrationTimeoutMs')
  }, 3))
