// Keys on their way from one shard to another, step by step: every step is made to fail, before and
// after it was done, and late copies of steps arrive when others have gone on.
import type { ShardPlacement } from '@quorate/cluster'
import { createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, test } from 'vitest'
import { rawKey } from '../../src/key.ts'
import { decodeCommand, encodeCommand, stampCommand } from '../../src/machine/command.ts'
import type { Op } from '../../src/machine/command.ts'
import type { RangeTransferCommand } from '../../src/machine/range-transfer-command.ts'
import type { Change } from '../../src/machine/change.ts'
import type { History } from '../../src/machine/history.ts'
import { hexOf } from '../../src/machine/key-range.ts'
import type { KeyRange } from '../../src/machine/key-range.ts'
import { decodeAnswer, encodeQuery } from '../../src/machine/query.ts'
import type { KvQuery } from '../../src/machine/query.ts'
import { decodeResult } from '../../src/machine/result.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import type { ShardMachine } from '../../src/machine/shard-machine.ts'
import {
  StalledSplits,
  transferRange,
  forgetGiven,
} from '../../src/placement/ranges/range-transfer.ts'
import type { RangeTransferContext } from '../../src/placement/ranges/range-transfer.ts'
import { decodeFeedPage } from '../../src/protocol/range-feed.ts'
import { RangeFeed } from '../../src/replica/shard/range-feed.ts'
import type { Router } from '../../src/routing/router.ts'
import { EVERYTHING, Log, bytes, inChunks, put, remove, snapshotBytes } from '../support/machine.ts'

const seed = Number(process.env['KV_SEED'] ?? 1)
const GIVER = 0
const TAKER = 1

/** Two shards, a client that writes to whichever serves a key, and a router that can fail. */
class World {
  readonly machines: ShardMachine[]
  readonly logs: number[] = [0, 0]
  readonly model = new Map<string, string>()
  /** Versions that clients have seen, by key: none may come twice, or go back. */
  readonly versions = new Map<string, number>()
  readonly sessions: number[] = []
  readonly seqs: number[] = [0, 0]
  readonly random: Random
  readonly #feeds = new Map<ShardMachine, RangeFeed>()
  /** Steps until a failure; negative: none. */
  failAt = -1
  /** Whether the step that fails is done all the same. */
  doneAnyway = false
  calls = 0
  late: (() => void)[] = []
  /** Whether some steps arrive twice. The second arrival of a piece is refused, which can end the attempt. */
  repeatsSteps = true
  timeMs = 1_000
  /** If set, writes append new keys from this number on. */
  nextKey: number | undefined
  /** Most entries of a page. */
  pageMax = 5
  /** Called with each step that a range transfer takes, before it is taken. */
  onStep: (command: RangeTransferCommand, payload: Uint8Array) => void = () => {}

  constructor(random: Random, ranges: readonly (KeyRange | 'none')[]) {
    this.random = random
    this.machines = ranges.map((range, shard) => shardMachine({ shard, range }))
    this.sessions = this.machines.map((_, shard) => this.#open(shard))
  }

  apply(shard: number, payload: Uint8Array): ReturnType<typeof decodeResult> {
    const index = ++(this.logs as number[])[shard]!
    return decodeResult((this.machines[shard] as ShardMachine).apply([{ index, payload }])[0]!)
  }

  /** One write of a client, to the shard that serves the key, if one does. */
  write(): void {
    const key = this.nextKey
      ? `z${this.nextKey++}`
      : `k${String(this.random.below(60)).padStart(2, '0')}`
    const serving = this.machines.filter(({ range }) => inside(range, key))
    if (serving.length > 1) throw new Error('two shards serve one key')
    const machine = serving[0]
    if (machine === undefined) return
    const value = `${this.random.below(1_000)}`
    const gone = this.random.below(4) === 0
    const { shard, epoch } = machine
    const session = this.sessions[shard] as number
    const seq = ++(this.seqs as number[])[shard]!
    const ops = [gone ? remove(key) : put(key, value)]
    const payload = transaction({ shard, epoch, session, seq }, ops)
    const result = this.apply(shard, payload)
    if (!result.ok) throw new Error(result.message)
    if (result.revision <= (this.versions.get(key) ?? 0)) throw new Error('a version comes again')
    this.versions.set(key, result.revision)
    if (gone) this.model.delete(key)
    else this.model.set(key, value)
  }

  /** The router that a range transfer works with. */
  router(): Router {
    const step = async <T>(act: () => T): Promise<T> => {
      for (let left = this.random.below(3); left > 0; left--) this.write()
      // A copy of something that was sent long ago arrives now.
      if (this.late.length > 0 && this.random.below(3) === 0) this.late.shift()?.()
      if (this.calls++ === this.failAt) {
        if (this.doneAnyway) act()
        throw new Error('crash')
      }
      await Promise.resolve()
      return act()
    }
    return {
      routes: { route: (shard: number) => ({ shard }) },
      propose: (
        command: RangeTransferCommand & { epoch?: number },
        { shard }: { shard: number },
      ) => {
        const { epoch = Number.MAX_SAFE_INTEGER } = command
        const payload = encodeCommand({ ...command, shard, epoch, timeMs: this.timeMs })
        this.onStep(command, payload)
        if (this.random.below(4) === 0 && this.repeatsSteps)
          this.late.push(() => this.apply(shard, payload))
        return step(() => {
          const result = this.apply(shard, payload)
          if (!result.ok) throw new Error(result.message)
          return result
        })
      },
      query: (shard: number, query: KvQuery) =>
        step(() => {
          const small = 'limit' in query ? { ...query, limit: this.pageMax } : query
          const answer = (this.machines[shard] as ShardMachine).query(encodeQuery(small))
          return decodeAnswer(answer)
        }),
    } as unknown as Router
  }

  /** Reads a feed in small pages. Responses are lost, requests are repeated or arrive late, and leaders change. */
  readonly readFeed: NonNullable<RangeTransferContext['readFeed']> = async (request) => {
    const machine = this.machines[request.shard] as ShardMachine
    if (!this.#feeds.has(machine) || this.random.below(20) === 0)
      this.#feeds.set(machine, new RangeFeed(machine, new ManualClock(), `host-${this.calls}`))
    const ask = (): Uint8Array => (this.#feeds.get(machine) as RangeFeed).answer(request, 400)
    if (this.random.below(8) === 0)
      this.late.push(
        () =>
          void Promise.resolve()
            .then(ask)
            .catch(() => {}),
      )
    if (this.random.below(4) === 0) ask()
    this.write()
    await Promise.resolve()
    const page = decodeFeedPage(ask())
    if (this.random.below(20) === 0) throw new Error('the response is lost')
    return page
  }

  /** What both shards serve, together. */
  served(): Map<string, string> {
    const all = new Map<string, string>()
    for (const machine of this.machines) {
      if (machine.range === undefined) continue
      const { start, end } = machine.range
      const query = {
        type: 'range',
        ...EVERYTHING,
        start: bytes(start),
        end: bytes(end ?? ''),
      } as const
      const answer = decodeAnswer(machine.query(encodeQuery(query)))
      if (answer.type !== 'range') throw new Error(answer.type)
      for (const { key, value } of answer.entries) {
        if (!inside(machine.range, rawKey(key))) throw new Error('a key is not served there')
        all.set(rawKey(key), rawKey(value))
      }
    }
    return all
  }

  /** Both shards start again from what they would have kept. */
  async restart(): Promise<void> {
    for (const [shard, machine] of this.machines.entries()) {
      const next = shardMachine({ shard, range: 'none' })
      await next.restore(inChunks(await snapshotBytes(machine), 100))
      this.machines[shard] = next
    }
  }

  #open(shard: number): number {
    const { epoch } = this.machines[shard] as ShardMachine
    const opened = this.apply(shard, encodeCommand({ type: 'open', shard, epoch, timeMs: 1 }))
    if (!opened.ok) throw new Error(opened.message)
    return opened.revision
  }
}

/** A command of a session that waits for no earlier answer. */
function transaction(
  at: {
    readonly shard: number
    readonly epoch: number
    readonly session: number
    readonly seq: number
  },
  success: readonly Op[],
): Uint8Array {
  const rest = { timeMs: 1_000, floor: at.seq, comparisons: [], success, failure: [] }
  return encodeCommand({ type: 'transaction', ...at, ...rest })
}

function inside(range: KeyRange | undefined, key: string): boolean {
  return range !== undefined && key >= range.start && (range.end === undefined || key < range.end)
}

/** The keys from `at` on go to a new shard, or are merged into the shard before them. */
const held = (at: string, isMerge = false): Held => ({
  from: GIVER,
  giver: {
    epoch: 1,
    voters: ['a'],
    ...ranges(at, isMerge).giver,
    handover: { id: 7, to: TAKER, start: hexOf(at) },
  },
  taker: { epoch: 1, voters: ['a'], ...ranges(at, isMerge).taker, receiving: 7 },
})

/** The ranges that the map gives both shards before a transfer. */
function ranges(
  at: string,
  isMerge: boolean,
): Record<'giver' | 'taker', Pick<ShardPlacement, 'range'>> {
  if (!isMerge) return { giver: { range: { start: '' } }, taker: {} }
  return { giver: { range: { start: hexOf(at) } }, taker: { range: { start: '', end: hexOf(at) } } }
}

interface Held {
  readonly from: number
  readonly giver: ShardPlacement
  readonly taker: ShardPlacement
}

/** Runs a range transfer to its end, beginning anew after each failure; resolves with how many calls it took. */
async function toTheEnd(
  world: World,
  { from, giver, taker }: Held,
  own: Partial<RangeTransferContext> = {},
): Promise<number> {
  const context: RangeTransferContext = {
    router: world.router(),
    // Earlier releases have no feed.
    ...(world.random.below(4) > 0 && { readFeed: world.readFeed }),
    timeMs: () => world.timeMs,
    isTimeAgreed: () => true,
    aheadMs: () => Promise.resolve(0),
    commandBytesMax: 1_047_552,
    limitRate: () => Promise.resolve(),
    stalled: new StalledSplits({ now: () => 0 }, Number.POSITIVE_INFINITY),
    change: () => Promise.resolve(),
    isStopped: () => false,
    ...own,
  }
  for (let attempt = 0; ; attempt++) {
    try {
      await transferRange(context, from, giver, taker)
      await forgetGiven(context, from, taker.receiving as number)
      return world.calls
    } catch (error) {
      // Late copies of what has been done since can make it begin anew, but not for ever.
      if (attempt > 40) throw error
      await world.restart()
    }
  }
}

/** Reads the giver's feed without faults. A restart of the giver begins a new one. */
function lastingFeed(world: World): NonNullable<RangeTransferContext['readFeed']> {
  const feeds = new Map<ShardMachine, RangeFeed>()
  return (request) => {
    const machine = world.machines[GIVER] as ShardMachine
    const feed = feeds.get(machine) ?? new RangeFeed(machine, new ManualClock(), 'a')
    feeds.set(machine, feed)
    return Promise.resolve().then(() => decodeFeedPage(feed.answer(request, Infinity)))
  }
}

async function check(world: World, at: string): Promise<void> {
  const calls = await toTheEnd(world, held(at))
  for (const arrive of world.late.splice(0)) arrive()
  for (let left = 20; left > 0; left--) world.write()
  expect(world.served(), `seed ${seed}`).toEqual(world.model)
  const [giver, taker] = world.machines as [ShardMachine, ShardMachine]
  expect(giver.range).toEqual(at === '' ? undefined : { start: '', end: at })
  expect(taker.range?.end).toBe(undefined)
  expect(giver.info().ownership.outgoing).toBe(undefined)
  const kept = [...world.model.keys()].filter((key) => key < at).length
  expect(giver.info().keys).toBe(kept)
  expect(taker.info().keys).toBe(world.model.size - kept)
  expect(calls).toBeGreaterThan(4)
}

describe('keys on their way from one shard to another', () => {
  const split = [{ start: '', end: undefined }, 'none'] as const
  const fresh = (number: number, ranges: readonly (KeyRange | 'none')[] = split): World => {
    const world = new World(createRandom(seed + number), ranges)
    for (let left = 100; left > 0; left--) world.write()
    return world
  }

  test(`are all there whatever fails, before or after it was done, seed ${seed}`, async () => {
    const steps = await toTheEnd(fresh(0), held('k30'))
    for (let failAt = 0; failAt < steps + 10; failAt++) {
      for (const doneAnyway of [false, true]) {
        const world = fresh(failAt)
        Object.assign(world, { failAt, doneAnyway })
        await check(world, 'k30')
      }
    }
  })

  test.each([
    ['in the first attempt', -1],
    ['after a failed attempt', 12],
  ])('arrive although keys are appended faster than pages are read, %s', async (_, failAt) => {
    const world = Object.assign(fresh(0), { nextKey: 100_000, repeatsSteps: false, failAt })
    world.onStep = () => {
      if (world.calls > 200) throw new Error('the copy does not end')
      for (let left = 20; left > 0; left--) world.write()
    }
    await toTheEnd(world, held('k30'), { readFeed: lastingFeed(world) })
    expect(world.served()).toEqual(world.model)
  })

  test('stay deleted if the last of them were deleted between two attempts', async () => {
    const world = Object.assign(fresh(0), { repeatsSteps: false })
    const [giver, taker] = world.machines as [ShardMachine, ShardMachine]
    world.nextKey = 900_000
    for (let left = 40; left > 0; left--) world.write()
    world.nextKey = undefined
    const appended = [...world.model.keys()].filter((key) => key.startsWith('z'))
    world.onStep = ({ type }) => {
      if (type !== 'yield') return
      expect(taker.info().keys).toBeGreaterThan(appended.length)
      world.onStep = () => {}
      const at = { shard: GIVER, epoch: giver.epoch, session: world.sessions[GIVER] as number }
      const removals = appended.map((key) => remove(key))
      world.apply(GIVER, transaction({ ...at, seq: ++world.seqs[GIVER]! }, removals))
      for (const key of appended) world.model.delete(key)
      throw new Error('crash')
    }
    await toTheEnd(world, held('k30'), { readFeed: lastingFeed(world) })
    expect(appended.filter((key) => world.model.has(key))).toEqual([])
    expect(world.served()).toEqual(world.model)
  })

  test(`all go where a shard is merged into the one before it, seed ${seed}`, async () => {
    for (let number = 0; number < 30; number++) {
      const world = fresh(number, [
        { start: 'k30', end: undefined },
        { start: '', end: 'k30' },
      ])
      world.failAt = world.random.below(40)
      world.doneAnyway = world.random.below(2) === 0
      await toTheEnd(world, held('k30', true))
      for (const arrive of world.late.splice(0)) arrive()
      for (let left = 20; left > 0; left--) world.write()
      expect(world.served()).toEqual(world.model)
      const [giver, taker] = world.machines as [ShardMachine, ShardMachine]
      expect([giver.range, taker.range]).toEqual([undefined, { start: '', end: undefined }])
      expect(giver.info().keys).toBe(0)
    }
  })

  test(`go and come back while copies of old steps arrive, seed ${seed}`, async () => {
    for (let number = 0; number < 60; number++) {
      const world = fresh(number)
      for (let round = 1; round <= 4; round++) {
        // The keys from k30 on are split off, and merged back.
        const [from, to] = round % 2 === 1 ? [GIVER, TAKER] : [TAKER, GIVER]
        const shard = { epoch: round, voters: ['a'] }
        const before = ranges('k30', from === TAKER)
        const handover = { id: round, to, start: hexOf('k30') }
        const giver = { ...shard, ...before.giver, handover }
        const taker = { ...shard, ...before.taker, receiving: round }
        await toTheEnd(world, { from, giver, taker })
        expect(world.served()).toEqual(world.model)
      }
      for (const arrive of world.late.splice(0)) arrive()
      for (let left = 20; left > 0; left--) world.write()
      expect(world.served()).toEqual(world.model)
      expect(world.machines.map(({ range }) => range)).toEqual([
        { start: '', end: undefined },
        undefined,
      ])
    }
  })

  test('are given away by no late copy of the step, once they are back', async () => {
    const world = fresh(1)
    const copies: Uint8Array[] = []
    world.onStep = ({ type }, payload) => void (type === 'yield' && copies.push(payload))
    await toTheEnd(world, held('k30'))
    const [late] = copies
    const before = ranges('k30', true)
    const handover = { id: 8, to: GIVER, start: hexOf('k30') }
    const giver = { epoch: 2, voters: ['a'], ...before.giver, handover }
    const taker = { epoch: 2, voters: ['a'], ...before.taker, receiving: 8 }
    await toTheEnd(world, { from: TAKER, giver, taker })
    expect(world.served()).toEqual(world.model)
    expect(world.apply(GIVER, late as Uint8Array)).toMatchObject({ ok: false, code: 'CONFLICT' })
    expect(world.served()).toEqual(world.model)
  })

  test('are given away by a step that names the next epoch', async () => {
    const epochs: (number | undefined)[] = []
    const world = fresh(1)
    world.onStep = (command: RangeTransferCommand & { epoch?: number }) =>
      void (command.type === 'yield' && epochs.push(command.epoch))
    await toTheEnd(world, held('k30'))
    expect(epochs).toEqual([2])
  })

  test('are forgotten where they are deleted meanwhile, however many and long they are', async () => {
    const world = new World(createRandom(1), split)
    world.pageMax = 4_096
    const names = Array.from({ length: 5_000 }, (_, n) => `k${String(n).padStart(5, '0')}`)
    const keys = [...names, ...names.slice(0, 100).map((name) => name.padEnd(4_000, 'x'))]
    const write = (some: readonly string[], op: (key: string) => Op): void => {
      const [session, seq] = [world.sessions[GIVER] as number, ++world.seqs[GIVER]!]
      const result = world.apply(
        GIVER,
        transaction({ shard: GIVER, epoch: 1, session, seq }, some.map(op)),
      )
      expect(result.ok).toBe(true)
    }
    const halves = [keys.slice(0, 2_550), keys.slice(2_550)]
    for (const half of halves) write(half, (key) => put(key, 'v'))
    let bytesMax = 0
    world.onStep = ({ type }, payload) => {
      bytesMax = Math.max(bytesMax, payload.length)
      // The shard gives nothing any more, and the other has it all.
      if (type === 'yield') for (const half of halves) write(half, remove)
    }
    world.write = () => {}
    await toTheEnd(world, held(''))
    expect(world.machines.map((machine) => machine.info().keys)).toEqual([0, 0])
    expect(bytesMax).toBeLessThan(300_000)
  })

  test('travel in commands that hosts with small ones take', async () => {
    const world = fresh(3)
    world.pageMax = 4_096
    let bytesMax = 0
    world.onStep = (_, payload) => void (bytesMax = Math.max(bytesMax, payload.length))
    await toTheEnd(world, held(''), { commandBytesMax: 200 })
    expect(bytesMax).toBeLessThanOrEqual(200)
    expect(world.served()).toEqual(world.model)
  })

  test('wait for no bound on copying once no shard serves them', async () => {
    const world = fresh(2)
    let isGiven = false
    const urgent: boolean[] = []
    world.onStep = ({ type }) => {
      if (type === 'yield') isGiven = true
      // Something is left to be copied then.
      if (type === 'yield') for (let left = 20; left > 0; left--) world.write()
    }
    const limitRate = async (_: number, isUrgent: boolean): Promise<void> => {
      expect(isUrgent).toBe(isGiven)
      urgent.push(isUrgent)
    }
    // The changes of a feed are never limited.
    const readFeed = (): Promise<never> => Promise.reject(new Error('no feed'))
    await toTheEnd(world, held('k30'), { limitRate, readFeed })
    expect(new Set(urgent)).toEqual(new Set([false, true]))
  })

  test('do not expire before the new shard serves them, so that all who watch are told', () => {
    const log = new Log(shardMachine({ shard: 0, range: 'none' }))
    const step = (command: RangeTransferCommand): number => {
      const header = { shard: 0, epoch: 1, timeMs: log.timeMs }
      const result = decodeResult(log.raw(encodeCommand({ ...header, ...command })))
      if (!result.ok) throw new Error(result.message)
      return result.revision
    }
    const token = step({ type: 'receive', handover: 7, start: bytes('m'), end: bytes('') })
    const stored = { version: 5, expiresMs: 2_000, value: bytes('v') }
    const entries = [{ key: bytes('z'), stored }]
    step({ type: 'install', handover: 7, token, piece: 1, entries })
    log.tick(2_500)
    expect(log.machine.info().keys).toBe(1)
    step({ type: 'own', handover: 7, token, next: 2, from: 1, revision: 30 })
    log.tick(2_600)
    const told: Change[] = []
    log.machine.history.read(30, (group) => told.push(...group) > 0)
    expect(told).toMatchObject([{ key: 'z', value: undefined }])
  })

  /** The history of a shard whose key expires by the command with which it gets keys that were given at a revision. */
  function ownedWithExpiry(revision: number): History {
    const log = new Log(shardMachine({ shard: 0, range: { start: '', end: 'm' } }))
    log.run(log.open(), 1, [put('a', '1', 10)])
    // A host of the first release stamps the time on these commands, too.
    const step = (command: RangeTransferCommand): ReturnType<typeof decodeResult> => {
      const header = { shard: 0, epoch: 1, timeMs: log.timeMs }
      return decodeResult(log.raw(encodeCommand({ ...header, ...command })))
    }
    const received = step({ type: 'receive', handover: 7, start: bytes('m'), end: bytes('') })
    if (!received.ok) throw new Error(received.message)
    log.timeMs += 1_000
    const own = { type: 'own', handover: 7, token: received.revision, next: 2, from: 1 } as const
    expect(step({ ...own, revision }).ok).toBe(true)
    return log.machine.history
  }

  test('are in one page of a watch with an expiry that has the same revision', () => {
    const groups: (readonly Change[])[] = []
    ownedWithExpiry(1).read(0, (group) => groups.push(group) > 0)
    expect(groups.at(-1)).toMatchObject([{ key: 'a' }, { handover: { from: 1 } }])
  })

  test('are told to a watch that goes on after an expiry by the same command', () => {
    const history = ownedWithExpiry(500)
    const after = (revision: number): Change[] => {
      const told: Change[] = []
      history.read(revision, (group) => told.push(...group) > 0)
      return told
    }
    const [, expiry, handover] = after(0)
    expect([expiry, handover]).toMatchObject([
      { key: 'a', value: undefined },
      { handover: { from: 1 } },
    ])
    expect(after((expiry as Change).revision)).toEqual([handover])
  })

  test('are not due by the time of a step, which may come from a host whose clock is ahead', () => {
    const header = { shard: 0, epoch: 1, timeMs: 5 }
    const receive = { type: 'receive', handover: 7, start: bytes('m'), end: bytes('') } as const
    const [step, tick] = [
      encodeCommand({ ...header, ...receive }),
      encodeCommand({ ...header, type: 'tick' }),
    ]
    for (const payload of [step, tick]) stampCommand(payload, 2_000)
    expect([decodeCommand(step).timeMs, decodeCommand(tick).timeMs]).toEqual([0, 2_000])
  })

  test('a shard says that keys are elsewhere, but still what it has answered before', () => {
    const world = fresh(1)
    const machine = world.machines[GIVER] as ShardMachine
    const session = world.sessions[GIVER] as number
    const seq = ++world.seqs[GIVER]!
    const put50 = (epoch: number): Uint8Array =>
      transaction({ shard: GIVER, epoch, session, seq }, [put('k50', 'v')])
    const first = world.apply(GIVER, put50(1))
    const given = { type: 'yield', handover: 7, to: TAKER, next: 2 } as const
    const range = { start: bytes('k30'), end: bytes('') }
    const step = encodeCommand({ shard: GIVER, epoch: 1, timeMs: 1, ...given, ...range })
    expect(world.apply(GIVER, step).ok).toBe(true)
    expect(world.apply(GIVER, put50(1))).toEqual(first)
    expect(world.apply(GIVER, put50(2))).toEqual(first)
    const at = { shard: GIVER, epoch: 2, session, seq: seq + 1 }
    const other = transaction(at, [put('k50', 'w')])
    expect(world.apply(GIVER, other)).toMatchObject({ ok: false, code: 'CROSS_SHARD' })
    const query = encodeQuery({ type: 'get', keys: [bytes('k10'), bytes('k50')] })
    expect(decodeAnswer(machine.query(query)).type).toBe('elsewhere')
  })

  test('a piece that comes twice, or too early, is refused', () => {
    const world = fresh(1)
    const send = (command: RangeTransferCommand): ReturnType<World['apply']> =>
      world.apply(TAKER, encodeCommand({ shard: TAKER, epoch: 1, timeMs: 1, ...command }))
    const range = { start: bytes('k30'), end: bytes('') }
    const receive = send({ type: 'receive', handover: 7, ...range })
    const token = receive.ok ? receive.revision : 0
    const stored = { version: 5, expiresMs: 0, value: bytes('v') }
    const install = { type: 'install', handover: 7, token } as const
    const first = { ...install, piece: 1, entries: [{ key: bytes('k40'), stored }] }
    expect(send({ ...first, piece: 2 }).ok).toBe(false)
    expect(send(first).ok).toBe(true)
    const gone = { key: bytes('k40'), stored: undefined }
    expect(send({ ...install, piece: 2, entries: [gone] }).ok).toBe(true)
    expect(send(first)).toMatchObject({ ok: false, code: 'CONFLICT' })
    // The transfer that began anew has replaced the earlier one.
    expect(send({ type: 'receive', handover: 7, ...range }).ok).toBe(true)
    expect(send(first)).toMatchObject({ ok: false, code: 'CONFLICT' })
    expect((world.machines[TAKER] as ShardMachine).info().keys).toBe(0)
  })
})
