// Automatic splits and merges: they converge, do not overlap, and skip recently changed ranges.
import type { ShardMap } from '@quorate/cluster'
import { hostTable, planMoves } from '@quorate/cluster/internal'
import { createRandom } from '@quorate/core'
import fc from 'fast-check'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, test } from 'vitest'
import { kvLimits } from '../../../src/limits.ts'
import { rangeChanged } from '../../../src/placement/map/range-changes.ts'
import { changed } from '../../../src/placement/map/shard-map-machine.ts'
import { partingKey, planRanges } from '../../../src/placement/ranges/range-planner.ts'
import type { RangeStats } from '../../../src/placement/ranges/range-planner.ts'
import { Ranges } from '../../../src/placement/ranges/ranges.ts'
import type { ShardMapChange } from '../../../src/protocol/map-changes.ts'
import type { Store } from '../../../src/replica/store.ts'

const voters = ['a', 'b', 'c']
const start: ShardMap = {
  version: 1,
  shards: [{ epoch: 1, voters, range: { start: '' } }],
  hosts: hostTable(voters.map((id) => [id, 'active'] as const)),
  paused: false,
}
const options = { splitBytes: 1_000, mergeAfterMs: 60_000, splitRequestsPerSecond: 100 }

function must(next: ShardMap | string): ShardMap {
  if (typeof next === 'string') throw new Error(next)
  return next
}

/** Applies a change, and completes its range transfer immediately. */
function carriedOut(placement: ShardMap, command: ShardMapChange, index: number): ShardMap {
  let next = must(changed(placement, command, index))
  const shard = next.shards.findIndex(({ handover }) => handover?.id === index)
  for (const type of ['handed', 'forgotten'] as const) {
    next = must(changed(next, { type, shard, handover: index }, index + 1))
  }
  return next
}

/** The size of each range, given the size of each one-byte key. */
function sizes(placement: ShardMap, bytesOf: (key: number) => number): Map<number, RangeStats> {
  const stats = new Map<number, RangeStats>()
  for (const [shard, { range }] of placement.shards.entries()) {
    if (range === undefined) continue
    const first = range.start === '' ? 0 : Number.parseInt(range.start, 16)
    const end = range.end === undefined ? 256 : Number.parseInt(range.end, 16)
    let bytes = 0
    for (let key = first; key < end; key++) bytes += bytesOf(key)
    stats.set(shard, { bytes, requestsPerSecond: 0, unchangedMs: 1e9 })
  }
  return stats
}

/** The midpoint of a range. */
function middle(placement: ShardMap, shard: number, bytesOf: (key: number) => number): string {
  const { range } = placement.shards[shard] as { range: { start: string; end?: string } }
  const first = range.start === '' ? 0 : Number.parseInt(range.start, 16)
  const end = range.end === undefined ? 256 : Number.parseInt(range.end, 16)
  let all = 0
  for (let key = first; key < end; key++) all += bytesOf(key)
  let before = 0
  let key = first
  while (key < end - 1 && before + bytesOf(key) < all / 2) before += bytesOf(key++)
  return Math.max(key, first + 1)
    .toString(16)
    .padStart(2, '0')
}

describe('automatic splits and merges', () => {
  test('converge, and the ranges always cover all keys', () => {
    fc.assert(
      fc.property(fc.array(fc.nat({ max: 60 }), { minLength: 256, maxLength: 256 }), (weights) => {
        let placement = start
        let index = 10
        const bytesOf = (key: number): number => weights[key] ?? 0
        for (let round = 0; ; round++) {
          expect(round).toBeLessThan(100)
          const planned = planRanges(placement, sizes(placement, bytesOf), options)
          if (planned.length === 0) break
          for (const { type, shard, epoch } of planned) {
            const command =
              type === 'split'
                ? ({ type, shard, epoch, at: middle(placement, shard, bytesOf) } as const)
                : ({ type, shard, epoch } as const)
            placement = carriedOut(placement, command, (index += 10))
          }
          const ranges = placement.shards
            .flatMap(({ range }) => (range === undefined ? [] : [range]))
            .sort((a, b) => (a.start < b.start ? -1 : 1))
          expect(ranges[0]?.start).toBe('')
          for (const [at, { end }] of ranges.entries()) expect(end).toBe(ranges[at + 1]?.start)
        }
        for (const { bytes } of sizes(placement, bytesOf).values()) {
          expect(bytes).toBeLessThanOrEqual(1_000)
        }
      }),
    )
  })

  test('are not triggered by size fluctuations of 20 %', () => {
    const random = createRandom(7)
    let placement = start
    let index = 10
    for (const at of ['40', '80', 'c0']) {
      const shard = placement.shards.length - 1
      const { epoch } = placement.shards[shard] as { epoch: number }
      placement = carriedOut(placement, { type: 'split', shard, epoch, at }, (index += 10))
    }
    for (let look = 0; look < 600; look++) {
      const stats = new Map(
        placement.shards.map((_, shard) => {
          const noise = 0.8 + random.fraction() * 0.4
          const bytes = 600 * noise
          return [shard, { bytes, requestsPerSecond: 60 * noise, unchangedMs: 1e9 }]
        }),
      )
      expect(planRanges(placement, stats, options)).toEqual([])
    }
  })

  test('split a busy range, and do not merge it again for being small', () => {
    const busy = new Map([[0, { bytes: 10, requestsPerSecond: 500, unchangedMs: 0 }]])
    expect(planRanges(start, busy, options)).toMatchObject([{ type: 'split', by: 'requests' }])
    const split = carriedOut(start, { type: 'split', shard: 0, epoch: 1, at: '80' }, 5)
    const half = { bytes: 5, requestsPerSecond: 60, unchangedMs: 1e9 }
    const stats = new Map([0, 1].map((shard) => [shard, half]))
    expect(planRanges(split, stats, options)).toEqual([])
    const idle = new Map([0, 1].map((shard) => [shard, { ...half, requestsPerSecond: 0 }]))
    expect(planRanges(split, idle, options)).toMatchObject([{ type: 'merge', shard: 1 }])
    const quiet = { ...half, requestsPerSecond: 0, unchangedMs: 59_999 }
    const young = new Map([0, 1].map((shard) => [shard, quiet]))
    expect(planRanges(split, young, options)).toEqual([])
  })
})

describe('a merged shard', () => {
  test('is retired only after all of its sessions have expired', async () => {
    const clock = new ManualClock()
    const two = carriedOut(start, { type: 'split', shard: 0, epoch: 1, at: '6d' }, 5)
    const one = carriedOut(two, { type: 'merge', shard: 1, epoch: 2 }, 9)
    const changes: ShardMapChange[] = []
    const store = { host: { clock }, routes: { ranged: true }, keyStatus: () => ({ shards: [] }) }
    const ranges = new Ranges({
      store: store as unknown as Store,
      options: {},
      change: async (command) => void changes.push(command),
    })
    await ranges.look(one)
    clock.advance(kvLimits.sessionTtlMs - 1)
    await ranges.look(one)
    expect(changes).toEqual([])
    // A new shard map leader does not know when the merge happened.
    ranges.reset()
    clock.advance(1)
    await ranges.look(one)
    expect(changes).toEqual([])
    clock.advance(kvLimits.sessionTtlMs)
    await ranges.look(one)
    expect(changes).toEqual([{ type: 'retire', shard: 1, epoch: 3 }])
  })
})

describe('range transfers in the map', () => {
  const split = must(changed(start, { type: 'split', shard: 0, epoch: 1, at: '6d' }, 5))

  test('apply each change once, and only at its planned epoch', () => {
    expect(split.shards).toEqual([
      { epoch: 1, voters, range: { start: '' }, handover: { id: 5, to: 1, start: '6d' } },
      { epoch: 1, voters, founders: voters, receiving: 5 },
    ])
    const again = { type: 'split', shard: 0, epoch: 1, at: '7d' } as const
    expect(changed(split, again, 6)).toMatch(/being changed/)
    expect(changed(start, { ...again, epoch: 2 }, 6)).toMatch(/epoch 1/)
    expect(changed(start, { type: 'merge', shard: 0, epoch: 1 }, 6)).toMatch(/no shard is before/)
    const move = { type: 'plan', shard: 0, epoch: 1, to: ['a'], reason: '' } as const
    expect(changed(split, move, 6)).toMatch(/being moved/)
    const handed = must(changed(split, { type: 'handed', shard: 0, handover: 5 }, 6))
    expect(handed.shards).toEqual([
      { epoch: 2, voters, firstVoters: voters, range: { start: '', end: '6d' }, forgetting: 5 },
      { epoch: 2, voters, founders: voters, range: { start: '6d' } },
    ])
    expect(changed(handed, { type: 'handed', shard: 0, handover: 5 }, 7)).toMatch(/not under way/)
    expect(changed(handed, { type: 'forgotten', shard: 0, handover: 4 }, 7)).toMatch(/nothing/)
  })

  test('keep the voters of a merged shard until it is retired, and never reuse its id', () => {
    const two = carriedOut(start, { type: 'split', shard: 0, epoch: 1, at: '6d' }, 5)
    const one = carriedOut(two, { type: 'merge', shard: 1, epoch: 2 }, 9)
    expect(one.shards[0]).toEqual({ epoch: 3, voters, firstVoters: voters, range: { start: '' } })
    expect(one.shards[1]).toEqual({ epoch: 3, voters, founders: voters })
    expect(changed(one, { type: 'retire', shard: 0, epoch: 3 }, 12)).toMatch(/has keys/)
    const retired = must(changed(one, { type: 'retire', shard: 1, epoch: 3 }, 12))
    expect(retired.shards[1]).toEqual({ epoch: 3, voters: [] })
    const move = { type: 'plan', shard: 1, epoch: 3, to: ['a'], reason: '' } as const
    expect(changed(retired, move, 13)).toMatch(/no more/)
    const next = must(changed(retired, { type: 'split', shard: 0, epoch: 3, at: '70' }, 14))
    expect(next.shards[0]?.handover?.to).toBe(2)
    const plan = { dead: new Set<string>(), replicas: 3, movesPerHostMax: 9 }
    expect(planMoves(retired, plan)).toEqual([])
  })

  test('reject invalid changes', () => {
    expect(rangeChanged(start, { type: 'split', shard: 9, epoch: 1, at: '00' }, 5)).toMatch(
      /no shard/,
    )
    expect(rangeChanged(start, { type: 'split', shard: 0, epoch: 1, at: '' }, 5)).toMatch(/inside/)
  })
})

describe('the split key of a busy range', () => {
  const asked = (counts: Readonly<Record<string, number>>): string[] =>
    Object.entries(counts).flatMap(([key, count]) => Array<string>(count).fill(key))

  test('divides the requested keys', () => {
    const keys = Array.from({ length: 64 }, (_, at) => String.fromCharCode(97 + (at % 16)))
    expect(partingKey(keys)).toBe('i')
    expect(partingKey(asked({ c: 40, d: 24 }))).toBe('d')
    expect(partingKey(asked({ a: 20, hot: 40, z: 20 }))).toBe('hot')
  })

  test('is undefined with too few samples', () => {
    expect(partingKey(asked({ a: 8, b: 7 }))).toBeUndefined()
    expect(partingKey([...asked({ a: 8, b: 7 }), null, null])).toBeUndefined()
    expect(partingKey(asked({ a: 8, b: 8 }))).toBe('b')
  })

  test('is undefined if nearly all requests are for one key', () => {
    expect(partingKey(asked({ hot: 64 }))).toBeUndefined()
    expect(partingKey(asked({ a: 1, hot: 63 }))).toBeUndefined()
    expect(partingKey(asked({ hot: 60, z: 4 }))).toBeUndefined()
    expect(partingKey(asked({ a: 8, hot: 56 }))).toBe('hot')
  })
})

test('with loadSplitsNeedSpareHost, load splits a range only if an active host lacks it, and size always does', () => {
  const plan = (bytes: number, more: ShardMap['hosts'] = {}): string[] => {
    const stats = new Map([[0, { bytes, requestsPerSecond: 1_000, unchangedMs: 0 }]])
    const map = { ...start, hosts: { ...start.hosts, ...more } }
    return planRanges(map, stats, { ...options, loadSplitsNeedSpareHost: true }).map(({ by }) => by)
  }
  expect([plan(1), plan(1, { d: 'draining' }), plan(1, { d: 'active' }), plan(2_000)]).toEqual([
    [],
    [],
    ['requests'],
    ['bytes'],
  ])
})
