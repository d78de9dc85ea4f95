// The timer after which an idle log records its last write.
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, it, vi } from 'vitest'
import { IdleTimer } from '../../src/log/idle-timer.ts'

it('an idle timer fires once, after the full delay since its last restart', () => {
  const [clock, onIdle] = [new ManualClock(), vi.fn<() => void>()]
  const timer = new IdleTimer(clock, 50, onIdle)
  for (let write = 0; write < 3; write++) {
    timer.restart()
    clock.advance(49)
  }
  expect(onIdle).not.toHaveBeenCalled()
  clock.advance(1)
  expect(onIdle).toHaveBeenCalledOnce()
  expect(clock.pending).toBe(0)
})

it('a cancelled idle timer leaves nothing pending, and can be restarted', () => {
  const [clock, onIdle] = [new ManualClock(), vi.fn<() => void>()]
  const timer = new IdleTimer(clock, 50, onIdle)
  timer.restart()
  timer.cancel()
  expect(clock.pending).toBe(0)
  timer.restart()
  clock.advance(50)
  expect(onIdle).toHaveBeenCalledOnce()
})
