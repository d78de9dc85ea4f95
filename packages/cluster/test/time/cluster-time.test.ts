// Cluster time stays accurate while a minority of clocks is wrong, jumps or is suspended, and while hosts restart.
import { ByteReader, QuorateError, createRandom, noMetrics, silentLogger } from '@quorate/core'
import type { Clock, NodeId, Random } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import fc from 'fast-check'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, test } from 'vitest'
import { ClusterTime } from '../../src/time/cluster-time.ts'
import { medianBounds } from '../../src/time/median.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const EPOCH = 1_700_000_000_000
const YEAR = 365 * 24 * 3_600_000
type Handler = Parameters<Host['serve']>[1]

/** A machine with its own clock, on a network with latency. */
class Machine {
  /** The error of the wall clock. */
  wallOffsetMs = 0
  /** How much faster than real time both clocks run. */
  drift = 0
  /** The total suspended time, and the start of the current suspension. */
  #suspendedMs = 0
  #sinceMs: number | undefined
  time: ClusterTime | undefined
  handler: Handler | undefined
  /** Whether it runs a release without the time service. */
  lacksTimeService = false
  readonly id: NodeId
  readonly #world: World

  constructor(world: World, id: NodeId) {
    this.id = id
    this.#world = world
  }

  start(): void {
    this.stop()
    if (this.lacksTimeService) return
    const world = this.#world
    const { id } = this
    const clock: Clock = {
      now: () => (this.#sinceMs ?? world.clock.now()) * (1 + this.drift) - this.#suspendedMs,
      wallNow: () => EPOCH + world.clock.now() * (1 + this.drift) + this.wallOffsetMs,
      setTimer: (delayMs, run) => world.clock.setTimer(delayMs, run),
      defer: (run) => world.clock.defer(run),
    }
    const host = {
      id,
      clock,
      logger: silentLogger,
      metrics: noMetrics,
      on: () => () => {},
      reachable: (peer: NodeId) =>
        world.ids.includes(peer) && world.machine(peer).handler !== undefined,
      serve: (_: string, handler: Handler) => {
        this.handler = handler
        return () => (this.handler = undefined)
      },
      call: (to: NodeId) => world.call(id, to),
    }
    const hosts = (): readonly NodeId[] => world.ids
    const context = { host: host as unknown as Host, store: 'kv', service: 'time', hosts }
    this.time = new ClusterTime(context)
  }

  stop(): void {
    this.time?.close()
    this.time = undefined
  }

  get isSuspended(): boolean {
    return this.#sinceMs !== undefined
  }

  /** Suspends or resumes the machine and its monotonic clock. */
  suspend(isSuspended: boolean): void {
    const now = this.#world.clock.now()
    if (this.#sinceMs !== undefined) this.#suspendedMs += now - this.#sinceMs
    this.#sinceMs = isSuspended ? now : undefined
  }
}

class World {
  readonly clock = new ManualClock()
  readonly machines: readonly Machine[]
  readonly #random: Random

  constructor(random: Random, ids: readonly NodeId[]) {
    this.#random = random
    this.machines = ids.map((id) => new Machine(this, id))
  }

  get ids(): readonly NodeId[] {
    return this.machines.map(({ id }) => id)
  }

  machine(id: NodeId): Machine {
    return this.machines.find((machine) => machine.id === id) as Machine
  }

  async call(from: NodeId, to: NodeId): Promise<Uint8Array> {
    await this.#delay()
    const { handler, isSuspended } = this.machine(to)
    if (handler === undefined || isSuspended) throw new Error('no response')
    const { signal } = new AbortController()
    const response = await handler(new Uint8Array(0), { from, signal })
    await this.#delay()
    return response
  }

  #delay(): Promise<void> {
    return new Promise((resolve) => void this.clock.setTimer(this.#random.below(40), resolve))
  }

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 10) {
      this.clock.advance(Math.min(10, left))
      for (let turn = 0; turn < 12; turn++) await Promise.resolve()
    }
  }

  /** The error of cluster time on each host; `undefined` while the time is unknown. */
  errors(): readonly (number | undefined)[] {
    return this.machines.map(({ time }) => {
      const now = time?.now()
      return now === undefined ? undefined : now - EPOCH - this.clock.now()
    })
  }
}

/** A jump of 500 ms may go undetected. Correct clocks differ by 20 ms here, and a round trip takes up to 80 ms. */
const BOUND_MS = 560

describe('cluster time', () => {
  test(`follows the majority of correct clocks, seed ${seed}`, async () => {
    for (let number = 0; number < 6; number++) {
      const random = createRandom(seed + number)
      const world = new World(random, ['a', 'b', 'c', 'd', 'e'].slice(0, 3 + 2 * random.below(2)))
      const wrong = world.machines.slice(0, (world.machines.length - 1) / 2)
      const randomOffsetMs = (): number => (2 * random.fraction() - 1) * 10 ** (3 + random.below(8))
      for (const machine of world.machines) machine.wallOffsetMs = random.below(20)
      for (const machine of wrong) machine.wallOffsetMs = randomOffsetMs()
      for (const machine of world.machines) {
        machine.start()
        if (random.below(2) === 0) await world.pass(random.below(300))
      }
      await world.pass(1_500)
      for (let step = 0; step < 60; step++) {
        const target = world.machines[random.below(world.machines.length)] as Machine
        const event = random.below(4)
        if (event === 0) {
          target.start()
        } else if (event === 1) {
          target.suspend(true)
          await world.pass(random.below(20_000))
          target.suspend(false)
        } else if (event === 2 && wrong.includes(target)) target.wallOffsetMs = randomOffsetMs()
        for (const errorMs of world.errors()) {
          expect(Math.abs(errorMs ?? 0), `seed ${seed + number}`).toBeLessThanOrEqual(BOUND_MS)
        }
        await world.pass(random.below(2) === 0 ? random.below(1_200) : random.below(20_000))
      }
      await world.pass(1_500)
      expect(world.errors()).not.toContain(undefined)
      for (const { time, wallOffsetMs } of world.machines) {
        const deviationMs = time?.deviationMs as number
        expect(Math.abs(deviationMs - wallOffsetMs)).toBeLessThanOrEqual(BOUND_MS)
      }
      for (const machine of world.machines) machine.stop()
      await world.pass(100)
      expect(world.clock.pending).toBe(0)
    }
  })

  test('continues without a majority, and restarted hosts adopt it', async () => {
    const world = new World(createRandom(1), ['a', 'b', 'c'])
    const [a, b, c] = world.machines as [Machine, Machine, Machine]
    c.wallOffsetMs = -YEAR
    for (const machine of world.machines) machine.start()
    await world.pass(2_000)
    b.stop()
    await world.pass(100_000)
    a.wallOffsetMs = YEAR
    a.start()
    await world.pass(2_000)
    for (const errorMs of [world.errors()[0], world.errors()[2]]) {
      expect(Math.abs(errorMs as number)).toBeLessThanOrEqual(BOUND_MS)
    }
  })

  test('catches up slowly after it has followed a slow clock', async () => {
    const world = new World(createRandom(1), ['a', 'b', 'c'])
    const [, b, c] = world.machines as [Machine, Machine, Machine]
    b.drift = -1 / 12
    for (const machine of world.machines) machine.start()
    await world.pass(12_000)
    c.stop()
    await world.pass(36_000)
    c.start()
    await world.pass(12_000)
    for (const errorMs of world.errors()) expect(errorMs).toBeLessThan(-2_000)
    await world.pass(800_000)
    for (const errorMs of world.errors()) expect(errorMs).toBeGreaterThan(-BOUND_MS)
  })

  test.each([0, YEAR, -YEAR])(
    'does not follow a fast clock with offset %d while one host of three is down',
    async (offsetMs) => {
      const world = new World(createRandom(1), ['a', 'b', 'c'])
      const [a, , c] = world.machines as [Machine, Machine, Machine]
      a.drift = 1 / 12
      a.wallOffsetMs = offsetMs
      for (const machine of world.machines) machine.start()
      await world.pass(12_000)
      c.stop()
      for (let second = 0; second < 120; second++) {
        await world.pass(1_000)
        for (const errorMs of world.errors().slice(0, 2))
          expect(Math.abs(errorMs as number)).toBeLessThanOrEqual(BOUND_MS)
      }
    },
  )

  test('is not adopted from a host that started alone on its own clock', async () => {
    const ahead = 3_600_000
    for (const others of [['b'], ['c'], ['b', 'c']]) {
      const world = new World(createRandom(1), ['a', 'b', 'c'])
      const [a] = world.machines as [Machine]
      a.wallOffsetMs = ahead
      a.start()
      await world.pass(2_000)
      expect(world.errors()[0]).toBe(ahead)
      // A new host that is not listed yet also gets only the wall clock, and no agreed time.
      const response = (await a.handler?.(new Uint8Array(0), {
        from: 'joining',
        signal: new AbortController().signal,
      })) as Uint8Array
      const reader = new ByteReader(response)
      expect([reader.uint8(), reader.uint53(), reader.uint53()]).toEqual([
        1,
        EPOCH + world.clock.now() + ahead,
        0,
      ])
      for (const id of others) world.machine(id).start()
      // The host stops using its own clock before it can become leader.
      await world.pass(50)
      expect(world.errors()).not.toContain(ahead)
      await world.pass(20_000)
      for (const id of ['a', ...others]) {
        const errorMs = world.errors()[world.ids.indexOf(id)]
        expect(Math.abs(errorMs as number), `at ${id}`).toBeLessThanOrEqual(BOUND_MS)
      }
    }
  })

  test('is known immediately on a single host, and within a second if peers lack the time service', async () => {
    const alone = new World(createRandom(1), ['a'])
    alone.machines[0]?.start()
    expect(alone.errors()).toEqual([0])
    const mixed = new World(createRandom(1), ['a', 'b', 'c'])
    for (const machine of mixed.machines.slice(1)) machine.lacksTimeService = true
    for (const machine of mixed.machines) machine.start()
    let isKnown = false
    mixed.machines[0]?.time?.whenKnown(() => (isKnown = true))
    expect([isKnown, mixed.errors()[0]]).toEqual([false, undefined])
    await mixed.pass(1_010)
    expect([isKnown, mixed.errors()[0]]).toEqual([true, 0])
  })
})

test('medianBounds contains the median for any missing readings', () => {
  const readings = fc.array(fc.integer({ min: -50, max: 50 }), { minLength: 1, maxLength: 9 })
  fc.assert(
    fc.property(readings, fc.nat(), (all, number) => {
      const known = all.slice(0, number % (all.length + 1))
      const { low, high } = medianBounds(known, all.length)
      const sorted = all.toSorted((a, b) => a - b)
      expect(low).toBeLessThanOrEqual(sorted[Math.ceil(all.length / 2) - 1] as number)
      expect(high).toBeGreaterThanOrEqual(sorted[Math.floor(all.length / 2)] as number)
      const isClear = all.length % 2 === 1 && known.length === all.length
      expect(low === high || !isClear).toBe(true)
    }),
  )
})

test('a peer without the time service delays commands only until it refuses the request', async () => {
  const clock = new ManualClock()
  let onPeer: (event: { peer: NodeId; state: 'reachable' }) => void = () => {}
  const host = {
    id: 'a',
    clock,
    logger: silentLogger,
    metrics: noMetrics,
    on(_: string, listener: typeof onPeer) {
      onPeer = listener
      return () => {}
    },
    reachable: () => true,
    serve: () => () => {},
    call: async () => {
      throw new QuorateError('UNAVAILABLE', 'there is no such service')
    },
  }
  const hosts = (): readonly NodeId[] => ['a', 'b', 'c']
  const context = { host: host as unknown as Host, store: 'kv', service: 'time', hosts }
  const time = new ClusterTime(context)
  const turns = async (): Promise<void> => {
    for (let turn = 0; turn < 20; turn++) await Promise.resolve()
  }
  await turns()
  clock.advance(1_000)
  expect(time.now()).toBe(1_000)
  for (const peer of ['b', 'c', 'b']) {
    onPeer({ peer, state: 'reachable' })
    expect(time.now()).toBeUndefined()
    await turns()
    expect(time.now()).toBe(1_000)
  }
  time.close()
})
