// Lifetimes of keys that go from one shard to another whose log time differs, since a clock was once ahead.
import { rangeTable } from '@quorate/ring'
import { expect, test } from 'vitest'
import { isBusy } from '../../src/placement/range-changes.ts'
import { timeShiftMs } from '../../src/placement/time-shift.ts'
import type { Router } from '../../src/routing/router.ts'
import { testCluster } from '../support/cluster.ts'
import { eventually } from '../support/eventually.ts'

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

/** The shift from shard 0 to shard 1, whose times are ahead by so much; each commit takes a minute. */
function measured(isGiven: boolean, fullShard?: number, aheadMs = [0, 0]): Promise<number> {
  let nowMs = HOUR_MS
  const logMs = aheadMs.map((ms) => ms && nowMs + ms)
  const router = {
    routes: { route: (shard: number) => shard },
    async propose(_: unknown, shard: number) {
      if (shard === fullShard) throw new Error('the disk is full')
      nowMs += MINUTE_MS
      logMs[shard] = nowMs + (aheadMs[shard] as number)
    },
    query: async (shard: number) => ({ timeMs: logMs[shard] }),
  } as unknown as Router
  return timeShiftMs({ router, timeMs: () => nowMs }, { from: 0, to: 1, toEpoch: 1, isGiven }, {})
}

test('slow answers are not taken for a difference of log times', async () => {
  expect(await measured(false)).toBe(0)
})

test('a source that cannot commit holds up only keys that it still serves', async () => {
  await expect(measured(false, 0)).rejects.toThrow('the disk is full')
  expect(await measured(true, 0)).toBe(0)
})

test.each([
  ['target', [0, HOUR_MS], HOUR_MS],
  ['source', [HOUR_MS, 0], -HOUR_MS],
])(
  'keys of a source that refuses a tick are shifted if the %s is ahead',
  async (_, aheadMs, shiftMs) => {
    expect(await measured(true, 0, aheadMs)).toBe(shiftMs + MINUTE_MS)
  },
)
