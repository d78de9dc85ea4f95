// Lifetimes of keys that go from one shard to another whose log time differs, since a clock was once ahead.
import { isBusy } from '@quorate/cluster/internal'
import type { CallOptions } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { encodeCommand, stampCommand } from '../../src/machine/command.ts'
import type { KvCommand } from '../../src/machine/command.ts'
import { decodeAnswer, encodeQuery } from '../../src/machine/query.ts'
import type { KvQuery } from '../../src/machine/query.ts'
import type { TransferStep } from '../../src/machine/range-transfer-command.ts'
import { decodeResult } from '../../src/machine/result.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import { StalledSplits, transferRange } from '../../src/placement/ranges/range-transfer.ts'
import type { RangeTransferContext } from '../../src/placement/ranges/range-transfer.ts'
import { timeShiftMs } from '../../src/placement/ranges/time-shift.ts'
import type { Router } from '../../src/routing/router.ts'
import { put } from '../support/machine.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS

test.each([
  ['merge', 'a', 'into', 'a'],
  ['merge', 'a', 'of', 'n'],
  ['split', 't', 'of', 'n'],
] as const)(
  'a lifetime stays the same in a %s at %s %s a shard whose log time is ahead',
  async (change, at, _, written) => {
    let offsetMs = 0
    const partitioner = rangeTable({ members: ['a'], splits: ['m'], replicas: 1 })
    await using cluster = await testCluster({
      hosts: ['a'],
      wallOffsetMs: () => offsetMs,
      kv: { partitioner, managed: { intervalMs: 10, ranges: false } },
    })
    const kv = cluster.kv('a')
    offsetMs = HOUR_MS
    await kv.put(written, '')
    offsetMs = 0
    await kv.put('x', '', { ttlMs: 30 * MINUTE_MS })
    await kv.put('y', '')

    await kv.admin[change](at)
    await eventually(async () => !(await kv.admin.placement()).shards.some(isBusy))
    await kv.put('z', '')
    const [mortal, other] = await kv.getMany(['x', 'y'], { lifetimes: true })
    expect(mortal?.ttlMs).toBeGreaterThan(20 * MINUTE_MS)
    expect(mortal?.ttlMs).toBeLessThan(40 * MINUTE_MS)
    expect(other).not.toHaveProperty('ttlMs')
    expect(other).toBeDefined()
  },
)

test('a split while no time is agreed and a clock is slow ends no key early', async () => {
  const offsetsMs = new Map<string, number>()
  const partitioner = rangeTable({ members: ['a', 'b'], splits: [], replicas: 2 })
  await using cluster = await testCluster({
    hosts: ['a', 'b'],
    wallOffsetMs: (host) => offsetsMs.get(host) ?? 0,
    kv: { partitioner, managed: { intervalMs: 10, ranges: false } },
  })
  const kv = cluster.kv('a')
  await kv.put('x', '', { ttlMs: 30 * MINUTE_MS })
  // Both ask again, and use the earlier clock.
  offsetsMs.set('a', -HOUR_MS).set('b', 2_000)
  await kv.admin.split('t')
  await eventually(async () => !(await kv.admin.placement()).shards.some(isBusy))
  offsetsMs.clear()
  await kv.put('y', '')
  expect(await kv.get('x')).toBeDefined()
})

test('a lifetime stays the same in a split of a shard that is ahead and long without writes', async () => {
  let [offsetMs, passedMs] = [HOUR_MS, 0]
  const partitioner = rangeTable({ members: ['a'], splits: [], replicas: 1 })
  await using cluster = await testCluster({
    hosts: ['a'],
    wallOffsetMs: () => offsetMs + passedMs,
    monotonic: (_, now) => now() + passedMs,
    kv: { partitioner, managed: { intervalMs: 10, ranges: false } },
  })
  const kv = cluster.kv('a')
  await kv.put('early', '')
  offsetMs = 0
  await kv.put('x', '', { ttlMs: 3 * HOUR_MS })
  passedMs = 2 * HOUR_MS

  await kv.admin.split('t')
  await eventually(async () => !(await kv.admin.placement()).shards.some(isBusy))
  const entry = await kv.get('x', { lifetimes: true })
  expect(entry?.ttlMs).toBeGreaterThan(50 * MINUTE_MS)
  expect(entry?.ttlMs).toBeLessThan(70 * MINUTE_MS)
})

interface Splitting {
  /** How far the leaders of the shards stamp ahead of the majority's time at first. */
  readonly aheadMs?: readonly [number, number]
  /** Whether the leaders are of a release that does not report that. */
  readonly isOlder?: boolean
  /** How long each request takes, and each answer. */
  readonly delayMs?: number
  /** Until when the key is written again before the source yields it. */
  readonly writtenUntilMs?: number
}

/** Splits off a key with a lifetime of an hour; resolves with its end after the start, and the proposed steps. */
async function split(splitting: Splitting): Promise<{ endMs: number; steps: readonly string[] }> {
  const { aheadMs = [0, 0], isOlder = false, delayMs = 0, writtenUntilMs = 0 } = splitting
  const clock = new ManualClock()
  const timeMs = (): number => HOUR_MS + clock.time
  // A shard that is ahead runs slower.
  const leadMs = (shard: 0 | 1): number => Math.max(0, aheadMs[shard] - clock.time / 1_000)
  const machines = [shardMachine({ shard: 0 }), shardMachine({ shard: 1, range: 'none' })] as const
  let index = 0
  const apply = (step: object, shard: 0 | 1): unknown => {
    const payload = encodeCommand({ ...step, shard, epoch: 1, timeMs: 0 } as KvCommand)
    stampCommand(payload, Math.round(timeMs() + leadMs(shard)))
    return decodeResult(machines[shard].apply([{ index: ++index, payload }])[0] as Uint8Array)
  }
  const write = (seq: number): unknown => {
    const body = { comparisons: [], success: [put('x', '', HOUR_MS)], failure: [] }
    return apply({ type: 'transaction', session: 1, seq, floor: seq, ...body }, 0)
  }
  const delayed = async <T>(answer: () => T): Promise<T> => {
    clock.time += delayMs
    const value = answer()
    clock.time += delayMs
    return value
  }
  apply({ type: 'open' }, 0)
  write(1)
  const steps: string[] = []
  const router = {
    clock,
    routes: { route: (shard: number) => shard },
    propose(step: TransferStep, shard: 0 | 1) {
      steps.push(step.type)
      // The session stays in use.
      for (let seq = 2; step.type === 'yield' && clock.time < writtenUntilMs; seq++) {
        clock.time += MINUTE_MS
        write(seq)
      }
      return delayed(() => apply(step, shard))
    },
    query: (shard: 0 | 1, query: KvQuery) =>
      delayed(() => decodeAnswer(machines[shard].query(encodeQuery(query)))),
  }
  const context = {
    router,
    timeMs,
    isTimeAgreed: () => true,
    aheadMs: (shard: 0 | 1) => delayed(() => (isOlder ? undefined : leadMs(shard))),
    commandBytesMax: 1_000,
    limitRate: async () => {},
    stalled: new StalledSplits(clock, Number.POSITIVE_INFINITY),
    change: async () => {},
    isStopped: () => false,
  } as unknown as RangeTransferContext
  const shard = { epoch: 0, voters: ['a'] }
  const giver = { ...shard, range: { start: '' }, handover: { id: 7, to: 1, start: '74' } }
  await transferRange(context, 0, giver, { ...shard, receiving: 7 })
  return { endMs: machines[1].nextExpiryMs - HOUR_MS, steps }
}

test('a key that is written late in a long copy keeps its lifetime', async () => {
  const { endMs } = await split({ aheadMs: [HOUR_MS, 0], writtenUntilMs: 2 * HOUR_MS })
  expect(endMs).toBe(3 * HOUR_MS)
})

test.each([
  [300, false],
  [300, true],
  [2_000, false],
  [2_000, true],
])(
  'with right clocks a split changes no end: delays of %i ms, older leaders %s',
  async (delayMs, isOlder) => {
    const steps = ['receive', 'tick', 'install', 'yield', 'own']
    expect(await split({ delayMs, isOlder })).toEqual({ endMs: HOUR_MS, steps })
  },
)

test('an older leader of a source that is ahead prolongs no lifetime', async () => {
  const { endMs } = await split({ aheadMs: [HOUR_MS, 0], isOlder: true })
  expect(endMs).toBe(HOUR_MS)
})

test('an older leader of a target that is ahead ends no key early', async () => {
  const { endMs } = await split({ aheadMs: [0, HOUR_MS], isOlder: true })
  expect(endMs).toBe(2 * HOUR_MS)
})

interface Measuring {
  readonly isGiven?: boolean
  /** Whether the disks of shard 0 are full: that of its leader refuses, and others do not answer. */
  readonly full?: 'leader' | 'followers'
  /** How far the leaders of the shards stamp ahead of the majority's time. */
  readonly aheadMs?: readonly [number, number]
  /** How long the first commits take, after their time was stamped; others take no time. */
  readonly delaysMs?: readonly number[]
  readonly clock?: ManualClock
}

/** The shift from shard 0 to shard 1. */
function measured(measuring: Measuring): Promise<number> {
  const { isGiven = false, full, aheadMs = [0, 0], clock = new ManualClock() } = measuring
  const delaysMs = [...(measuring.delaysMs ?? [])]
  const timeMs = (): number => 2 * HOUR_MS + clock.time
  const logMs = aheadMs.map((ms) => ms && timeMs() + ms)
  const router = {
    clock,
    routes: { route: (shard: number) => shard },
    async propose(_: unknown, shard: 0 | 1, { timeoutMs = 0 }: CallOptions) {
      if (shard === 0 && full === 'followers') clock.time += timeoutMs
      if (shard === 0 && full !== undefined) throw new Error('the disk is full')
      logMs[shard] = timeMs() + aheadMs[shard]
      clock.time += delaysMs.shift() ?? 0
    },
    query: async (shard: number) => ({ timeMs: logMs[shard] }),
  } as unknown as Router
  const context = { router, timeMs, isTimeAgreed: () => true, aheadMs: async () => undefined }
  return timeShiftMs(context, { from: 0, to: 1, toEpoch: 1, isGiven }, { timeoutMs: MINUTE_MS })
}

test('slow answers are not taken for a difference of log times', async () => {
  expect(await measured({ delaysMs: [MINUTE_MS, MINUTE_MS] })).toBe(0)
})

test('slow answers hide no difference of log times', async () => {
  const aheadMs = [0, 20_000] as const
  expect(await measured({ aheadMs, delaysMs: [0, 30_000] })).toBe(20_000)
  const delaysMs = Array.from({ length: 100 }, () => 30_000)
  expect(await measured({ aheadMs, delaysMs })).toBe(50_000)
})

test('a slow clock at the leader of the target shortens no lifetime', async () => {
  expect(await measured({ aheadMs: [0, -HOUR_MS] })).toBe(0)
  expect(await measured({ aheadMs: [MINUTE_MS, -HOUR_MS] })).toBe(-MINUTE_MS)
})

test('a source that cannot commit holds up only keys that it still serves', async () => {
  await expect(measured({ full: 'leader' })).rejects.toThrow('the disk is full')
  expect(await measured({ full: 'leader', isGiven: true })).toBe(0)
})

test.each([
  ['target', [0, HOUR_MS], HOUR_MS],
  ['source', [HOUR_MS, 0], -HOUR_MS],
] as const)(
  'keys of a source that refuses a tick are shifted if the %s is ahead',
  async (_, aheadMs, shiftMs) => {
    expect(await measured({ full: 'leader', isGiven: true, aheadMs })).toBe(shiftMs)
  },
)

test('keys that no shard serves wait a second for a tick of their source', async () => {
  const clock = new ManualClock()
  expect(await measured({ full: 'followers', isGiven: true, clock })).toBe(0)
  expect(clock.time).toBe(1_000)
})
