// A split whose new shard does not answer: the old shard keeps the keys, and no late step gives them away.
import type { ShardMap, ShardPlacement } from '@quorate/cluster'
import { settled } from '@quorate/test-support/time/outcome'
import { describe, expect, test } from 'vitest'
import { encodeCommand } from '../../../src/machine/command.ts'
import { hexOf } from '../../../src/machine/key-range.ts'
import { decodeAnswer, encodeQuery } from '../../../src/machine/query.ts'
import type { KvQuery } from '../../../src/machine/query.ts'
import type { RangeTransferCommand } from '../../../src/machine/range-transfer-command.ts'
import { decodeResult } from '../../../src/machine/result.ts'
import { shardMachine } from '../../../src/machine/shard-machine.ts'
import { StalledSplits, transferRange } from '../../../src/placement/ranges/range-transfer.ts'
import type { RangeTransferContext } from '../../../src/placement/ranges/range-transfer.ts'
import { changed } from '../../../src/placement/map/shard-map-machine.ts'
import type { ShardMapChange } from '../../../src/protocol/map-changes.ts'
import type { Router } from '../../../src/routing/router.ts'
import { bytes } from '../../support/machine.ts'
import { ServedShard } from '../../support/served-shards.ts'

const PATIENCE_MS = 100
const ALL = { start: '', end: undefined }
const yielding = {
  type: 'yield',
  handover: 1,
  to: 1,
  next: 2,
  start: bytes('m'),
  end: bytes(''),
} as const

type Step = RangeTransferCommand & { readonly epoch?: number | undefined }

/** A map and its shards, in which the keys from `m` on are being split off. */
class Split {
  readonly machines = [ALL, 'none' as const, 'none' as const].map((range, shard) =>
    shardMachine({ shard, range }),
  )
  readonly silent = new Set([1])
  nowMs = 0
  isMapDown = false
  map: ShardMap = {
    version: 1,
    shards: [{ epoch: 1, voters: ['a'], range: { start: '' } }],
    hosts: { a: 'active' },
    paused: false,
  }
  #index = 0
  readonly #stalled = new StalledSplits({ now: () => this.nowMs }, PATIENCE_MS)

  constructor() {
    this.change({ type: 'split', shard: 0, epoch: 1, at: hexOf('m') })
  }

  change(command: ShardMapChange): void {
    const next = this.isMapDown ? 'the map is down' : changed(this.map, command, ++this.#index)
    if (typeof next === 'string') throw new Error(next)
    this.map = next
  }

  apply(
    { epoch = Number.MAX_SAFE_INTEGER, ...step }: Step,
    shard = 0,
  ): ReturnType<typeof decodeResult> {
    const payload = encodeCommand({ ...step, shard, epoch, timeMs: 0 })
    const result = decodeResult(this.#reach(shard).apply([{ index: ++this.#index, payload }])[0]!)
    if (!result.ok) throw new Error(result.message)
    return result
  }

  /** One attempt of the map's leader at a time; resolves with `ended`, or with why it has not. */
  async attempt(nowMs: number): Promise<string> {
    this.nowMs = nowMs
    const router = {
      routes: { route: (shard: number) => shard },
      propose: async (step: Step, shard: number) => this.apply(step, shard),
      query: async (shard: number, query: KvQuery) =>
        decodeAnswer(this.#reach(shard).query(encodeQuery(query))),
    } as unknown as Router
    const context: RangeTransferContext = {
      router,
      timeMs: () => nowMs,
      isTimeAgreed: () => true,
      aheadMs: () => Promise.resolve(0),
      commandBytesMax: 1_000,
      limitRate: async () => {},
      stalled: this.#stalled,
      change: async (command) => this.change(command),
      isStopped: () => false,
    }
    const shard = this.map.shards.findIndex(({ handover }) => handover !== undefined)
    const giver = this.map.shards[shard] as ShardPlacement
    const receiver = this.map.shards[giver.handover?.to ?? -1] as ShardPlacement
    return transferRange(context, shard, giver, receiver).then(
      () => 'ended',
      (error: Error) => error.message,
    )
  }

  #reach(shard: number): ReturnType<typeof shardMachine> {
    if (this.silent.has(shard)) throw new Error(`${shard} is silent`)
    return this.machines[shard]!
  }
}

const ABANDONED = [
  { epoch: 3, voters: ['a'], firstVoters: ['a'], range: { start: '' } },
  { epoch: 1, voters: [] },
]

async function abandoned(): Promise<Split> {
  const split = new Split()
  expect(await split.attempt(0)).toBe('1 is silent')
  expect(await split.attempt(PATIENCE_MS - 1)).toBe('1 is silent')
  expect(await split.attempt(PATIENCE_MS)).toBe('ended')
  return split
}

describe('a split whose new shard is silent', () => {
  test('is abandoned after its time, and the next one ends', async () => {
    const split = await abandoned()
    expect(split.map.shards).toEqual(ABANDONED)
    expect(split.machines[0]).toMatchObject({ epoch: 3, range: ALL })
    split.change({ type: 'split', shard: 0, epoch: 3, at: hexOf('m') })
    expect(await split.attempt(200)).toBe('ended')
    expect(split.machines.map(({ range }) => range?.start)).toEqual(['', undefined, 'm'])
    expect(split.machines[0]?.epoch).toBe(split.map.shards[0]?.epoch)
  })

  test.each([2, undefined])('gives no keys away by a late yield with epoch %s', async (epoch) => {
    const split = await abandoned()
    expect(() => split.apply({ ...yielding, epoch })).toThrow(/changed since|abandoned/)
    expect(split.machines[0]?.range).toEqual(ALL)
  })

  test('gives no keys away by a late yield after the next one was abandoned too', async () => {
    const split = await abandoned()
    split.apply({ type: 'keep', handover: 9, epoch: 3, next: 5 })
    expect(() => split.apply({ ...yielding, epoch: 2 })).toThrow(/changed since/)
  })

  test('has a leader that refuses such a yield also where it names no epoch', async () => {
    const shard = new ServedShard({ range: ALL })
    const send = async ({ epoch = Number.MAX_SAFE_INTEGER, ...step }: Step): Promise<unknown> => {
      const payload = encodeCommand({ ...step, shard: 0, epoch, timeMs: 0 })
      const replies = shard.ask({ kind: 'command', timeoutMs: 700, payload })
      await settled()
      return replies[0]
    }
    await send({ type: 'keep', handover: 1, epoch: 1, next: 3 })
    await send({ type: 'keep', handover: 9, epoch: 3, next: 5 })
    const late = await send(yielding)
    expect(shard.log.machine.range).toEqual(ALL)
    expect(late).toMatchObject({ error: { code: 'EPOCH_MISMATCH' } })
    const current = { ...yielding, handover: 12, to: 3, next: 6 }
    for (const copy of [current, current]) expect(await send(copy)).toMatchObject({ ok: true })
    expect(shard.log.machine.range).toEqual({ start: '', end: 'm' })
  })

  test('goes on once the keys are given away, also against a late keep', async () => {
    const split = new Split()
    split.apply({ ...yielding, epoch: 2 })
    expect(() => split.apply({ type: 'keep', handover: 1, epoch: 1, next: 3 })).toThrow(
      /changed since/,
    )
    for (const at of [0, 1_000]) expect(await split.attempt(at)).toBe('1 is silent')
    split.silent.clear()
    expect(await split.attempt(2_000)).toBe('ended')
    expect(split.map.shards[1]?.range).toEqual({ start: hexOf('m') })
  })

  test.each([
    ['the old shard was silent too', [0, 1]],
    ['the new shard has answered', [0]],
  ])('gets its whole time again after %s', async (_, silent) => {
    const split = new Split()
    await split.attempt(0)
    split.silent.clear()
    for (const shard of silent) split.silent.add(shard)
    await split.attempt(50)
    split.silent.add(1).delete(0)
    for (const at of [1_000, 1_099]) expect(await split.attempt(at)).toBe('1 is silent')
    expect(await split.attempt(1_100)).toBe('ended')
  })

  test.each([true, false])(
    'is recorded by a later attempt; the new shard is back: %s',
    async (isBack) => {
      const split = Object.assign(new Split(), { isMapDown: true })
      await split.attempt(0)
      expect(await split.attempt(PATIENCE_MS)).toBe('the map is down')
      split.isMapDown = false
      if (isBack) split.silent.clear()
      expect(await split.attempt(PATIENCE_MS)).toBe('ended')
      expect(split.map.shards).toEqual(ABANDONED)
    },
  )
})

test('a merge is not abandoned, nor is another transfer than the one named', async () => {
  const split = new Split()
  expect(() => split.change({ type: 'abandoned', shard: 0, handover: 5 })).toThrow(/not under way/)
  split.silent.clear()
  await split.attempt(0)
  split.change({ type: 'forgotten', shard: 0, handover: 1 })
  split.change({ type: 'merge', shard: 1, epoch: 2 })
  split.silent.add(0)
  for (const at of [0, 1_000]) expect(await split.attempt(at)).toBe('0 is silent')
  const handover = split.map.shards[1]?.handover?.id ?? 0
  expect(() => split.change({ type: 'abandoned', shard: 1, handover })).toThrow(/is no split/)
})
