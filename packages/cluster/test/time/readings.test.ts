// How a host samples the clocks of its peers, and reports its own offset.
import type { NodeId } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { outcomeOf, pass, settled } from '@quorate/test-support/time/outcome'
import { EPOCH, hostWithPeers } from '@quorate/test-support/cluster/peer-clocks'
import { expect, test } from 'vitest'

test.each([
  [1_000, []],
  [1_001, ['warn', 'info']],
  [-2_500, ['warn', 'info']],
])('a clock offset of %i ms is exported as a metric, and logged as %j', async (ownMs, expected) => {
  const { clock, metrics, lines, start } = hostWithPeers({ b: 0, c: 0 }, ownMs)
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
})

test('clocks are read every five seconds, and listeners are notified when a majority jumps', async () => {
  const ahead = { b: 0, c: 0 }
  const { clock, polled, start, errorOf } = hostWithPeers(ahead)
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
  expect([found, polled.length]).toEqual([[0, 60_000], 8])
})

// Listeners reschedule expiry timers. A clock that drifts by a twelfth is corrected by 417 ms per reading.
test.each([
  [250, []],
  [251, [251]],
  [417, [417]],
  [-417, [-417]],
])('a correction of %i ms notifies listeners with %j', async (laterMs, expected) => {
  const ahead = { b: 0, c: 0 }
  const { clock, start, errorOf } = hostWithPeers(ahead)
  const time = start()
  await pass(clock, 0)
  await pass(clock, 0)
  const corrections: number[] = []
  time.onFound((ms) => void corrections.push(ms))
  ahead.b = ahead.c = laterMs
  clock.advance(5_000)
  await pass(clock, 0)
  await pass(clock, 0)
  expect([errorOf(time), corrections]).toEqual([laterMs, expected])
})

test('a reading is dated at the midpoint of its round trip, and a slow reading does not replace a fast one', async () => {
  const { clock, latency, start, errorOf } = hostWithPeers({ b: 0, c: 0 }, 60_000)
  Object.assign(latency, { requestMs: 100, responseMs: 100 })
  const time = start()
  await pass(clock, 200, 100)
  expect(errorOf(time)).toBe(0)
  Object.assign(latency, { requestMs: 800, responseMs: 100 })
  await pass(clock, 11_000, 100)
  expect(errorOf(time)).toBe(0)
})

test('reachable but unresponsive peers delay cluster time by at most five seconds', async () => {
  const { clock, start, errorOf } = hostWithPeers({ b: undefined, c: undefined }, 70)
  const time = start()
  await pass(clock, 4_900, 100)
  expect(time.now()).toBeUndefined()
  await pass(clock, 100)
  expect(errorOf(time)).toBe(70)
})

test('listeners are notified before waiting commands resume', async () => {
  const { clock, start } = hostWithPeers({ b: 0, c: 0 })
  const time = start()
  const calls: string[] = []
  time.whenKnown(() => void calls.push('command'))
  time.onFound(() => void calls.push('listener'))
  await pass(clock, 2, 1)
  expect(calls).toEqual(['listener', 'command'])
})

test('at most 25 hosts are sampled', () => {
  const many = Array.from({ length: 40 }, (_, at) => [`h${at}`, 0] as const)
  const { polled, start } = hostWithPeers(Object.fromEntries(many))
  start()
  expect(polled).toHaveLength(24)
})

test('close releases waiters, handlers and timers', async () => {
  const { clock, handlers, start } = hostWithPeers({ b: undefined, c: undefined })
  const time = start()
  let ended = 0
  time.whenKnown(() => void ended++)
  time.close()
  time.whenKnown(() => void ended++)
  await pass(clock, 1_000)
  expect([ended, handlers.size, clock.pending]).toEqual([2, 0, 0])
})

test('sleep ends on timeout or abort, and leaves no timer', async () => {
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

test('agreed time survives unresponsive peers until the local clock jumps', async () => {
  const ahead: Record<NodeId, number | undefined> = { b: 0, c: 0 }
  const { clock, start, errorOf } = hostWithPeers(ahead, 5_000)
  const time = start()
  await pass(clock, 2, 1)
  const before = errorOf(time)
  ahead['b'] = ahead['c'] = undefined
  await pass(clock, 60_000, 1_000)
  expect([Math.abs(before) <= 1, errorOf(time)]).toEqual([true, before])
  clock.suspendedMs += 501
  expect(time.now()).toBeUndefined()
})

test('a suspension is detected if a peer reconnects before the time is read', async () => {
  const ahead = { b: 0, c: 0, d: 0, e: 0 }
  const { clock, handlers, start, errorOf } = hostWithPeers(ahead)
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
