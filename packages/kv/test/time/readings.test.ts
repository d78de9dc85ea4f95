// How one host reads the clocks of others, and what it reports of its own.
import { ClusterTime } from '@quorate/cluster/internal'
import { ByteWriter, QuorateError, silentLogger, sleep } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { prometheusMetrics } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { expect, test } from 'vitest'
import { shardTime } from '../../src/time/shard-time.ts'
import { ManualClock } from '../support/manual-clock.ts'
import { outcomeOf, pass, settled } from '../support/outcome.ts'

const EPOCH = 1_700_000_000_000

/** Host a, and others whose clocks are ahead of the true time by so much; `undefined`: no answer. */
function hostAmong(ahead: Record<NodeId, number | undefined>, ownMs = 0) {
  const clock = new ManualClock()
  clock.suspendedMs = EPOCH + ownMs
  const metrics = prometheusMetrics()
  const lines: string[] = []
  const asked: NodeId[] = []
  const way = { thereMs: 0, backMs: 0 }
  const handlers = new Set<unknown>()
  const keep = (_: string, handler: unknown): (() => void) => {
    handlers.add(handler)
    return () => void handlers.delete(handler)
  }
  const call = async (
    id: NodeId,
    _: string,
    __: unknown,
    { timeoutMs = 0 },
  ): Promise<Uint8Array> => {
    asked.push(id)
    const aheadMs = ahead[id]
    await sleep(clock, aheadMs === undefined ? timeoutMs : way.thereMs)
    if (aheadMs === undefined) throw new QuorateError('OUTCOME_UNKNOWN', 'no answer')
    const writer = new ByteWriter()
    writer.uint8(1)
    writer.uint53(EPOCH + clock.time + aheadMs)
    writer.uint53(0)
    await sleep(clock, way.backMs)
    return writer.finish()
  }
  const logger = { ...silentLogger, warn: () => lines.push('warn'), info: () => lines.push('info') }
  const host = {
    id: 'a',
    clock,
    metrics,
    logger,
    on: keep,
    serve: keep,
    reachable: () => true,
    call,
  }
  const hosts = (): NodeId[] => ['a', ...Object.keys(ahead)]
  const start = (): ClusterTime =>
    new ClusterTime({ host: host as unknown as Host, store: 's', service: 't', hosts })
  const errorOf = (time: ClusterTime): number => (time.now() as number) - EPOCH - clock.time
  return { clock, metrics, lines, asked, way, handlers, start, errorOf }
}

test.each([
  [1_000, []],
  [1_001, ['warn', 'info']],
  [-2_500, ['warn', 'info']],
])(
  'a clock that is %i ms ahead is in the metric, and in the log as %j',
  async (ownMs, expected) => {
    const { clock, metrics, lines, start } = hostAmong({ b: 0, c: 0 }, ownMs)
    const time = start()
    expect(time.deviationMs).toBeUndefined()
    await pass(clock, 0)
    await pass(clock, 0)
    await pass(clock, 25_000, 5_000)
    expect(metrics.text()).toContain(`kv_clock_offset_seconds{store="s"} ${ownMs / 1_000}\n`)
    clock.suspendedMs = EPOCH
    time.now()
    await pass(clock, 0)
    await pass(clock, 0)
    expect([time.deviationMs, lines]).toEqual([0, expected])
  },
)

test('clocks are read every five seconds, and listeners hear where most have been set', async () => {
  const ahead = { b: 0, c: 0 }
  const { clock, asked, start, errorOf } = hostAmong(ahead)
  const time = start()
  const found: number[] = []
  const stop = time.onFound(() => void found.push(errorOf(time)))
  const round = async (aheadMs: number): Promise<void> => {
    ahead.b = ahead.c = aheadMs
    await pass(clock, 0)
    await pass(clock, 0)
  }
  await round(0)
  for (const aheadMs of [200, 60_000, 0]) {
    ahead.b = ahead.c = aheadMs
    clock.advance(5_000)
    await round(aheadMs)
    expect(errorOf(time)).toBe(aheadMs)
    if (aheadMs === 60_000) stop()
  }
  expect([found, asked.length]).toEqual([[0, 60_000], 8])
})

// Listeners set the timers of expiry again. A clock that is a twelfth off is corrected by 417 ms with each reading.
test.each([
  [250, []],
  [251, [251]],
  [417, [417]],
  [-417, [-417]],
])('of a correction by %i ms listeners hear %j', async (laterMs, expected) => {
  const ahead = { b: 0, c: 0 }
  const { clock, start, errorOf } = hostAmong(ahead)
  const time = start()
  await pass(clock, 0)
  await pass(clock, 0)
  const heard: number[] = []
  time.onFound((ms) => void heard.push(ms))
  ahead.b = ahead.c = laterMs
  clock.advance(5_000)
  await pass(clock, 0)
  await pass(clock, 0)
  expect([errorOf(time), heard]).toEqual([laterMs, expected])
})

test('a shard no longer seems ahead once the time is agreed, however small the correction', async () => {
  const ahead: Record<NodeId, number | undefined> = { b: undefined, c: undefined }
  const { clock, start } = hostAmong(ahead, -10_000)
  const time = start()
  const shard = shardTime(clock)
  time.onFound((laterMs) => shard.found(time.now(), laterMs))
  shard.applied(EPOCH, undefined)
  const offsetMs = (): number => shard.at(time.now() as number) - (time.now() as number)
  await pass(clock, 120_000, 500)
  expect(time.isAgreed).toBe(false)
  expect(offsetMs()).toBeGreaterThan(9_000)

  // The clock of this host has run fast, and caught up. The others answer without a new connection.
  ahead['b'] = ahead['c'] = -10_000
  await pass(clock, 6_000, 100)
  expect([time.isAgreed, offsetMs()]).toEqual([true, 0])
})

test('a reading counts for the middle of its request, and a slow one replaces no quick one', async () => {
  const { clock, way, start, errorOf } = hostAmong({ b: 0, c: 0 }, 60_000)
  Object.assign(way, { thereMs: 100, backMs: 100 })
  const time = start()
  await pass(clock, 200, 100)
  expect(errorOf(time)).toBe(0)
  Object.assign(way, { thereMs: 800, backMs: 100 })
  await pass(clock, 11_000, 100)
  expect(errorOf(time)).toBe(0)
})

test('hosts that are there and do not answer are waited for, five seconds at most', async () => {
  const { clock, start, errorOf } = hostAmong({ b: undefined, c: undefined }, 70)
  const time = start()
  await pass(clock, 4_900, 100)
  expect(time.now()).toBeUndefined()
  await pass(clock, 100)
  expect(errorOf(time)).toBe(70)
})

test('listeners hear of the time before those that wait for it go on', async () => {
  const { clock, start } = hostAmong({ b: 0, c: 0 })
  const time = start()
  const calls: string[] = []
  time.whenKnown(() => void calls.push('command'))
  time.onFound(() => void calls.push('listener'))
  await pass(clock, 2, 1)
  expect(calls).toEqual(['listener', 'command'])
})

test('of many hosts 25 count', () => {
  const many = Array.from({ length: 40 }, (_, at) => [`h${at}`, 0] as const)
  const { asked, start } = hostAmong(Object.fromEntries(many))
  start()
  expect(asked).toHaveLength(24)
})

test('closing ends the waits for the time, and leaves nothing', async () => {
  const { clock, handlers, start } = hostAmong({ b: undefined, c: undefined })
  const time = start()
  let ended = 0
  time.whenKnown(() => void ended++)
  time.close()
  time.whenKnown(() => void ended++)
  await pass(clock, 1_000)
  expect([ended, handlers.size, clock.pending]).toEqual([2, 0, 0])
})

test.each([
  [1_000, 1_000],
  [1_001, 1_500],
])('log time that is %i ms ahead is at %i after half a second', (aheadMs, expected) => {
  const clock = new ManualClock()
  const time = shardTime(clock)
  time.applied(EPOCH + aheadMs, undefined)
  time.at(EPOCH)
  clock.advance(500)
  expect(Math.abs(time.at(EPOCH + 500) - EPOCH - expected)).toBeLessThanOrEqual(1)
})

test('a pause ends with its time or its signal, and leaves no timer', async () => {
  const clock = new ManualClock()
  const stop = new AbortController()
  const signals = [AbortSignal.abort(), stop.signal, undefined]
  const pauses = signals.map((signal) => outcomeOf(sleep(clock, 10, signal)))
  stop.abort()
  await pass(clock, 9)
  expect([pauses.map(({ state }) => state), clock.pending]).toEqual([['done', 'done', 'waits'], 1])
  clock.advance(1)
  await settled()
  expect(pauses[2]?.state).toBe('done')
})

test('an agreed time stays where the other hosts fall silent, until its own clock is set', async () => {
  const ahead: Record<NodeId, number | undefined> = { b: 0, c: 0 }
  const { clock, start, errorOf } = hostAmong(ahead, 5_000)
  const time = start()
  await pass(clock, 2, 1)
  const before = errorOf(time)
  ahead['b'] = ahead['c'] = undefined
  await pass(clock, 60_000, 1_000)
  expect([Math.abs(before) <= 1, errorOf(time)]).toEqual([true, before])
  clock.suspendedMs += 501
  expect(time.now()).toBeUndefined()
})

test('a suspension is noticed where a host is connected again before the time is used', async () => {
  const ahead = { b: 0, c: 0, d: 0, e: 0 }
  const { clock, handlers, start, errorOf } = hostAmong(ahead)
  const time = start()
  await pass(clock, 2, 1)
  const sleptMs = 60_000
  clock.suspendedMs += sleptMs
  ahead.b = ahead.c = ahead.d = ahead.e = sleptMs
  const onPeer = [...handlers].at(-1) as (event: { peer: NodeId; state: string }) => void
  onPeer({ peer: 'b', state: 'reachable' })
  await pass(clock, 6, 1)
  expect(Math.abs(errorOf(time) - sleptMs)).toBeLessThanOrEqual(2)
})
