// A forced recovery sets a shard back to any entry of its earlier splits and merges.
import type { ShardMap } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import type { Command } from '@quorate/core'
import { turn } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import { encodeCommand } from '../../../src/machine/command.ts'
import { hexOf, holds, rangeFromJson } from '../../../src/machine/key-range.ts'
import { decodeAnswer, encodeQuery } from '../../../src/machine/query.ts'
import type { KvQuery } from '../../../src/machine/query.ts'
import type { RangeTransferCommand } from '../../../src/machine/range-transfer-command.ts'
import { decodeResult } from '../../../src/machine/result.ts'
import { shardMachine } from '../../../src/machine/shard-machine.ts'
import type { ShardMachine } from '../../../src/machine/shard-machine.ts'
import { blockingShard } from '../../../src/placement/ranges/ownership-checks.ts'
import { repeatMissedSteps } from '../../../src/placement/reconcile/recovered-shards.ts'
import type { RangeChange, ShardMapChange } from '../../../src/protocol/map-changes.ts'
import { forgetGiven, transferRange } from '../../../src/placement/ranges/range-transfer.ts'
import type { RangeTransferContext } from '../../../src/placement/ranges/range-transfer.ts'
import { Ranges } from '../../../src/placement/ranges/ranges.ts'
import { changed } from '../../../src/placement/map/shard-map-machine.ts'
import type { Store } from '../../../src/replica/store.ts'
import { bytes, put } from '../../support/machine.ts'

type Step = RangeTransferCommand & { readonly epoch?: number | undefined }
/** A split at a key, or the merge of the range that begins with a key into the one before. */
type Order = `${'split' | 'merge'} ${string}`

const KEYS = ['h', 'k', 'p', 'z']
const FIRST = [{ start: '', end: hexOf('g') }, { start: hexOf('g') }]

/** A map and its shards, at first with one range before `g` and one from there on, which has all of `KEYS`. */
class Shards {
  readonly machines: ShardMachine[] = [founded(0), founded(1)]
  readonly logs: Command[][] = [[], []]
  map: ShardMap = {
    version: 1,
    shards: FIRST.map((range) => ({ epoch: 1, voters: ['a'], range })),
    hosts: { a: 'active' },
    paused: false,
  }
  /** A shard that does not answer. */
  silent: number | undefined
  #index = 0
  readonly context = {
    router: {
      routes: { route: (shard: number) => shard },
      propose: async (step: Step, shard: number) => this.step(step, shard),
      query: async (shard: number, query: KvQuery) =>
        decodeAnswer(this.#reach(shard).query(encodeQuery(query))),
    },
    commandBytesMax: 1_000,
    limitRate: async () => {},
    stalled: { forget: () => {}, stalls: () => true },
    change: async (command: ShardMapChange) => this.#change(command),
    isStopped: () => false,
  } as unknown as RangeTransferContext
  readonly store = {
    host: { id: 'a', clock: { now: () => 0 }, logger: silentLogger },
    routes: { ranged: true },
    router: this.context.router,
    timeMs: () => 0,
    replica: (shard: number) => ({
      machine: this.machines[shard],
      proposeTimed: async (payload: Uint8Array) => this.#append(shard, payload),
      replica: {
        consensus: () => ({ role: 'leader' }),
        readBarrier: async () => {},
        propose: async (payload: Uint8Array) => this.#append(shard, payload),
      },
    }),
  } as unknown as Store

  static async after(...orders: Order[]): Promise<Shards> {
    const shards = new Shards()
    const header = { shard: 1, epoch: 1, timeMs: 0 }
    const body = { comparisons: [], success: KEYS.map((key) => put(key, 'v')), failure: [] }
    const write = { type: 'transaction', session: 1, seq: 1, floor: 1, ...body } as const
    shards.#append(1, encodeCommand({ ...header, type: 'open' }))
    shards.#append(1, encodeCommand({ ...header, ...write }))
    for (const order of orders) await shards.complete(order)
    return shards
  }

  changeOf(order: Order): RangeChange {
    const [type, key] = order.split(' ') as [string, string]
    const shard = this.shardOf(key)
    const { epoch } = this.map.shards[shard]!
    if (type === 'merge') return { type, shard, epoch }
    return { type: 'split', shard, epoch, at: hexOf(key) }
  }

  shardOf(key: string): number {
    return this.map.shards.findIndex(({ range }) => holds(range && rangeFromJson(range), key))
  }

  /** Plans a transfer unchecked, as before a recovery; returns an attempt to carry it out. */
  plan(order: Order): () => Promise<void> {
    const change = this.changeOf(order)
    this.#change(change)
    const giver = this.map.shards[change.shard]!
    const { id, to } = giver.handover!
    this.machines[to] ??= founded(to)
    this.logs[to] ??= []
    return async () => {
      await transferRange(this.context, change.shard, giver, this.map.shards[to]!)
      await forgetGiven(this.context, change.shard, id)
    }
  }

  complete(order: Order): Promise<void> {
    return this.plan(order)()
  }

  /** Sets a shard back to its first entries. */
  recover(shard: number, entries: number): void {
    this.logs[shard]!.length = entries
    this.machines[shard] = founded(shard)
    this.machines[shard].apply(this.logs[shard]!)
  }

  /** The leaders of the shards look at a map. */
  async poll(map = this.map): Promise<void> {
    repeatMissedSteps(this.store, map)
    await turn()
  }

  hasRange(shard: number): boolean {
    const { range } = this.map.shards[shard]!
    const own = this.machines[shard]!.range
    return JSON.stringify(own) === JSON.stringify(range && rangeFromJson(range))
  }

  /** The keys that a client finds by the map. */
  found(): string[] {
    return KEYS.filter((key) => {
      const query = encodeQuery({ type: 'get', keys: [bytes(key)] })
      const answer = decodeAnswer(this.machines[this.shardOf(key)]!.query(query))
      return answer.type === 'get' && answer.found[0] !== undefined
    })
  }

  step({ epoch = Number.MAX_SAFE_INTEGER, ...step }: Step, shard: number): unknown {
    const payload = encodeCommand({ ...step, shard, epoch, timeMs: 0 })
    const result = decodeResult(this.#append(shard, payload))
    if (!result.ok) throw new Error(result.message)
    return result
  }

  #change(command: ShardMapChange): void {
    const next = changed(this.map, command, ++this.#index)
    if (typeof next === 'string') throw new Error(next)
    this.map = next
  }

  #append(shard: number, payload: Uint8Array): Uint8Array {
    const machine = this.#reach(shard)
    const command = { index: this.logs[shard]!.length + 1, payload }
    this.logs[shard]!.push(command)
    return machine.apply([command])[0]!
  }

  #reach(shard: number): ShardMachine {
    if (shard === this.silent) throw new Error(`${shard} is silent`)
    return this.machines[shard]!
  }
}

function founded(shard: number): ShardMachine {
  const range = FIRST[shard]
  return shardMachine({ shard, range: range ? rangeFromJson(range) : 'none' })
}

/** Every shard after some transfers, set back to every entry of its log. */
async function* survivors(past: readonly Order[]): AsyncGenerator<[Shards, number, string]> {
  for (const [shard, log] of (await Shards.after(...past)).logs.entries()) {
    for (let entries = 0; entries <= log.length; entries++) {
      const shards = await Shards.after(...past)
      shards.recover(shard, entries)
      yield [shards, shard, `${entries} entries of shard ${shard}`]
    }
  }
}

const CASES = (
  [
    [['split m'], ['split j', 'split t', 'merge g', 'merge m']],
    [['merge g'], ['split m']],
    [
      ['split m', 'merge m'],
      ['split m', 'merge g'],
    ],
    [
      ['split m', 'split t'],
      ['split q', 'merge m', 'merge t'],
    ],
    [
      ['split m', 'merge m', 'split m'],
      ['split j', 'merge g', 'merge m'],
    ],
    [
      ['split m', 'merge m', 'split t'],
      ['split j', 'merge g', 'merge t'],
    ],
  ] satisfies [Order[], Order[]][]
).flatMap(([past, orders]) => orders.map((order): [Order[], Order] => [past, order]))

test.each(CASES)('after %j, "%s" is refused or ends, with any survivor', async (past, order) => {
  for await (const [shards, shard, which] of survivors(past)) {
    const found = shards.found()
    await shards.poll()
    const blocking = await blockingShard(shards.store, shards.map, shards.changeOf(order), {})
    const { incoming } = shards.machines[shard]!.info().ownership
    const mayBlock = !shards.hasRange(shard) || incoming !== undefined
    expect(mayBlock ? [undefined, shard] : [undefined], `with ${which}`).toContain(blocking)
    if (blocking === undefined) await shards.complete(order)
    await shards.poll()
    expect(shards.found(), `with ${which}`).toEqual(found)
  }
})

test.each(CASES)(
  'after %j, "%s" gives no survivor an epoch with other keys',
  async (past, order) => {
    for await (const [shards, , which] of survivors(past)) {
      const found = shards.found()
      const attempt = shards.plan(order)
      const hasEnded = await attempt().then(
        () => true,
        () => false,
      )
      await shards.poll()
      if (!hasEnded) await attempt().catch(() => {})
      await shards.poll()
      for (const [shard, { epoch }] of shards.map.shards.entries()) {
        expect(shards.machines[shard]!.epoch >= epoch, `with ${which}`).toBe(shards.hasRange(shard))
      }
      expect(shards.found(), `with ${which}`).toEqual(found)
    }
  },
)

/** Shard 1 is split at `m`, and then lacks its last entries. */
async function missed(entries: number): Promise<Shards> {
  const shards = await Shards.after('split m')
  shards.recover(1, shards.logs[1]!.length - entries)
  return shards
}

test('a merge waits until a survivor has deleted the keys that it gets back', async () => {
  const shards = await missed(1)
  const attempt = shards.plan('merge m')
  await expect(attempt()).rejects.toMatchObject({ code: 'CONFLICT', details: { shard: 1 } })
  await shards.poll()
  await attempt()
  await shards.complete('split j')
  expect(shards.found()).toEqual(KEYS)
})

test.each([
  ['is getting', false],
  ['has got', true],
])('a survivor keeps the keys that it %s back from an earlier release', async (_, isOwned) => {
  const shards = await missed(1)
  const receive = { type: 'receive', handover: 9, start: bytes('m'), end: bytes('') } as const
  const { revision: token } = shards.step(receive, 1) as { revision: number }
  if (isOwned) {
    shards.step({ type: 'own', handover: 9, token, next: 3, from: 2, revision: 9 }, 1)
    await shards.poll({
      ...shards.map,
      shards: [shards.map.shards[0]!, { epoch: 3, voters: ['a'], range: FIRST[1]! }],
    })
  } else await shards.poll()
  expect(shards.machines[1]?.info().keys).toBe(KEYS.length)
})

test('a merge ends that an earlier release has begun with such a survivor', async () => {
  const shards = await missed(1)
  const attempt = shards.plan('merge m')
  const { epoch, handover } = shards.map.shards[2]!
  const step = { handover: handover!.id, start: bytes('m'), end: bytes('') }
  shards.step({ type: 'receive', ...step }, 1)
  shards.step({ type: 'yield', ...step, to: 1, next: epoch + 1 }, 2)
  await shards.poll()
  await attempt()
  await shards.poll()
  expect(shards.found()).toEqual(KEYS)
})

test('an old map makes no shard delete the keys of a current split', async () => {
  const shards = await Shards.after('split m')
  const { map } = shards
  await shards.complete('merge m')
  const range = { start: bytes('m'), end: bytes('') }
  shards.step({ type: 'yield', handover: 9, to: 3, next: 4, ...range }, 1)
  await shards.poll(map)
  expect(shards.machines[1]?.info().keys).toBe(KEYS.length)
})

test('a survivor that has missed a split gets no epoch by an abandoned one', async () => {
  const shards = await missed(2)
  shards.silent = 3
  await expect(shards.complete('split j')).rejects.toThrow('3 is silent')
  expect(shards.machines[1]?.epoch).toBe(1)
})

test.each([
  ['giver', [0, 1]],
  ['receiver', [1, 2]],
])('no merge is planned whose %s has missed a split', async (_, small) => {
  const plannedFor = async ({ map, store: base }: Shards): Promise<ShardMapChange[]> => {
    const shards = small.map((shard) => ({ shard, leader: 'a', bytes: 0, replicas: [] }))
    const store = Object.assign(base, { keyStatus: async () => ({ shards }) })
    const planned: ShardMapChange[] = []
    const change = async (command: ShardMapChange): Promise<void> => void planned.push(command)
    await new Ranges({ store, options: { mergeAfterMs: 0 }, change }).look(map)
    return planned
  }
  expect(await plannedFor(await missed(0))).toMatchObject([{ type: 'merge' }])
  expect(await plannedFor(await missed(2))).toEqual([])
})
