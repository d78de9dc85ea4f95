// The limit on the average copy rate of moves and range transfers.
import { createRandom } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { settled } from '@quorate/test-support/time/outcome'
import { describe, expect, test } from 'vitest'
import { rateLimiter } from '../../src/rebalance/rate-limiter.ts'

describe('a rate limiter', () => {
  test('holds the average rate for any chunk sizes', async () => {
    const random = createRandom(3)
    const clock = new ManualClock()
    const limit = rateLimiter(clock, 1_000)
    const { signal } = new AbortController()
    let bytes = 0
    let stop = false
    const copying = (async () => {
      while (!stop) {
        const size = 1 + random.below(3_000)
        await limit.wait(size, signal)
        bytes += size
      }
    })()
    for (let step = 1; step <= 100_000; step++) {
      clock.advance(10)
      await Promise.resolve()
      // The budget may be overdrawn by one chunk.
      expect(bytes).toBeLessThanOrEqual(step * 10 + 4_000)
    }
    expect(bytes).toBeGreaterThan(900_000)
    expect(bytes).toBeLessThan(1_100_000)
    expect(clock.pending).toBe(1)
    stop = true
    clock.advance(10_000)
    await copying
  })

  test('admits nothing while the budget is overdrawn', () => {
    const clock = new ManualClock()
    const limit = rateLimiter(clock, 10)
    expect([limit.take(20), limit.take(1)]).toEqual([true, false])
  })

  test('admits moves between the chunks of a range transfer, within the limit', async () => {
    const clock = new ManualClock()
    const limit = rateLimiter(clock, 1_000)
    const stop = new AbortController()
    const bytes = { chunks: 0, moves: 0 }
    const copying = (async () => {
      for (; ; bytes.chunks += 700) await limit.wait(700, stop.signal)
    })()
    for (let step = 1; step <= 600; step++) {
      clock.advance(100)
      await settled()
      if (step % 10 === 0 && limit.take(5_000)) bytes.moves += 5_000
      expect(bytes.chunks + bytes.moves).toBeLessThanOrEqual(step * 100 + 5_700)
    }
    expect(bytes.moves).toBeGreaterThan(30_000)
    expect(bytes.chunks).toBeGreaterThan(5_000)
    stop.abort()
    await expect(copying).rejects.toMatchObject({ code: 'ABORTED' })
  })

  test('charges urgent copies, and aborts waits', async () => {
    const clock = new ManualClock()
    const limit = rateLimiter(clock, 10)
    limit.owe(10_000)
    const stop = new AbortController()
    let ended: unknown
    limit.wait(1, stop.signal).catch((error: unknown) => (ended = error))
    clock.advance(999_000)
    expect(limit.take(1)).toBe(false)
    stop.abort()
    for (let turn = 0; turn < 10; turn++) await Promise.resolve()
    expect(ended).toMatchObject({ code: 'ABORTED' })
    expect(clock.pending).toBe(0)
    clock.advance(1_000)
    expect(limit.take(1)).toBe(true)
  })
})

test('a rate limiter accumulates no credit while idle', () => {
  const clock = new ManualClock()
  const limiter = rateLimiter(clock, 10)
  clock.advance(60_000)
  limiter.owe(10)
  clock.advance(999)
  expect(limiter.take(1)).toBe(false)
})
