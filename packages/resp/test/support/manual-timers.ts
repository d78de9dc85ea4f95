// A clock whose timers fire only when a test says so.
import { systemClock } from '@quorate/core'
import type { Clock } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { eventually } from '@quorate/test-support/time/eventually'

/** `fire` waits until a timer is set, and runs all that are. */
export function manualTimers(): Clock & { fire(): Promise<void> } {
  const timers = new ManualClock()
  return {
    ...systemClock(),
    setTimer: timers.setTimer,
    async fire() {
      await eventually(() => timers.pending > 0)
      timers.fire()
    },
  }
}
