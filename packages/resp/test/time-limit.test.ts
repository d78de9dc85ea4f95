// The time limits of a script, on a clock that the test advances.
import { systemClock } from '@quorate/core'
import { expect, it, vi } from 'vitest'
import { TimeLimit } from '../src/scripts/time-limit.ts'

function start() {
  let nowMs = 0
  const timers = new Set<{ dueMs: number; run: () => void }>()
  const setTimer = (delayMs: number, run: () => void) => {
    const timer = { dueMs: nowMs + delayMs, run }
    timers.add(timer)
    return { cancel: () => void timers.delete(timer) }
  }
  const advance = async (ms: number): Promise<void> => {
    nowMs += ms
    for (const timer of timers) if (timer.dueMs <= nowMs && timers.delete(timer)) timer.run()
  }
  const exceed = vi.fn<(reason: string) => void>()
  const limit = new TimeLimit({ ...systemClock(), now: () => nowMs, setTimer }, 1_000, exceed)
  return { limit, advance, exceed }
}

it('adds up the time in Lua without the waits for commands', async () => {
  const { limit, advance, exceed } = start()
  await advance(400)
  await limit.outsideLua(() => advance(200))
  await advance(99)
  expect(exceed).not.toHaveBeenCalled()
  await advance(1)
  expect(exceed).toHaveBeenCalledWith(expect.stringContaining('500 ms in Lua'))
})

it('ends a script that only waits before its batch times out', async () => {
  const { limit, advance, exceed } = start()
  await limit.outsideLua(() => advance(799))
  expect(exceed).not.toHaveBeenCalled()
  await limit.outsideLua(() => advance(1))
  expect(exceed).toHaveBeenCalledOnce()
})
