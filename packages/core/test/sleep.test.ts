// The sleep and the backoff that all retry loops share.
import { getEventListeners } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createRandom, systemClock } from '../src/index.ts'
import { backoffMs, sleep } from '../src/internal.ts'

test('backoffMs doubles the delay with each retry, up to the maximum', () => {
  expect([0, 1, 2, 3, 5_000].map((retries) => backoffMs(retries, 10, 50))).toEqual([
    10, 20, 40, 50, 50,
  ])
  const random = createRandom(1)
  const delays = new Set(Array.from({ length: 100 }, () => backoffMs(2, 10, 50, random)))
  expect([...delays].filter((ms) => ms >= 20 && ms <= 40)).toHaveLength(100)
})

test.each(['its delay', 'an abort'])(
  'sleep ends after %s, and leaves no timer or listener',
  async (end) => {
    vi.useFakeTimers()
    onTestFinished(() => void vi.useRealTimers())
    const stop = new AbortController()
    const sleeping = sleep(systemClock(), 100, stop.signal)
    if (end === 'an abort') stop.abort()
    else vi.advanceTimersByTime(100)
    await sleeping
    expect([vi.getTimerCount(), getEventListeners(stop.signal, 'abort')]).toEqual([0, []])
  },
)
