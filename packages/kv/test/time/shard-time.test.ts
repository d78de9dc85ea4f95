// Shard time follows cluster time, but never falls behind the time in the log.
import type { NodeId } from '@quorate/core'
import { EPOCH, hostWithPeers } from '@quorate/test-support/cluster/peer-clocks'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { pass } from '@quorate/test-support/time/outcome'
import { describe, expect, test } from 'vitest'
import { shardTime } from '../../src/time/shard-time.ts'

const YEAR = 365 * 24 * 3_600_000

describe('shard time', () => {
  test('equals cluster time, and keeps advancing if log time is ahead', () => {
    const clock = new ManualClock()
    const time = shardTime(clock)
    time.applied(900, undefined)
    expect(time.at(1_000)).toBe(1_000)
    // A leader without cluster time had a clock that was an hour ahead.
    time.applied(3_601_000, undefined)
    clock.advance(10_000)
    expect(time.at(11_000)).toBe(3_610_990)
    // Cluster time eventually catches up.
    clock.advance(3_700_000_000)
    expect(time.at(3_700_011_000)).toBe(3_700_011_000)
  })

  test.each([0, 3_600_000])('does not follow a clock that runs fast, %d ms ahead', (aheadMs) => {
    const clock = new ManualClock()
    const time = shardTime(clock)
    time.applied(EPOCH + aheadMs, undefined)
    time.at(EPOCH)
    // As a leader with a command every second, and then as an idle follower.
    for (let second = 1; second <= 1_000; second++) {
      clock.advance(1_080)
      const clusterMs = EPOCH + second * 1_000
      time.applied(time.at(clusterMs), clusterMs)
    }
    clock.advance(1_080_000)
    expect(time.at(EPOCH + 2_000_000) - EPOCH).toBe(2_000_000 + Math.max(0, aheadMs - 2_000))
  })

  test('keeps advancing while the only clock jumps back and forward', () => {
    const clock = new ManualClock()
    const time = shardTime(clock)
    time.applied(EPOCH, undefined)
    clock.advance(1_000)
    expect(time.at(EPOCH + 1_000 - YEAR)).toBe(EPOCH + 999)
    clock.advance(1_000)
    expect(time.at(EPOCH + 2_000)).toBe(EPOCH + 2_000)
  })

  test('waits for cluster time if the previous leader was slightly ahead', () => {
    const time = shardTime(new ManualClock())
    time.applied(EPOCH + 20, undefined)
    expect([time.at(EPOCH), time.at(EPOCH + 21)]).toEqual([EPOCH + 20, EPOCH + 21])
  })
})

test('the offset of a shard resets once cluster time is agreed, however small the correction', async () => {
  const ahead: Record<NodeId, number | undefined> = { b: undefined, c: undefined }
  const { clock, start } = hostWithPeers(ahead, -10_000)
  const time = start()
  const shard = shardTime(clock)
  time.onFound((laterMs) => shard.found(time.now(), laterMs))
  shard.applied(EPOCH, undefined)
  const offsetMs = (): number => shard.at(time.now() as number) - (time.now() as number)
  await pass(clock, 120_000, 500)
  expect(time.isAgreed).toBe(false)
  expect(offsetMs()).toBeGreaterThan(9_000)

  // The local clock ran fast and caught up. The peers respond without reconnecting.
  ahead['b'] = ahead['c'] = -10_000
  await pass(clock, 6_000, 100)
  expect([time.isAgreed, offsetMs()]).toEqual([true, 0])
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
