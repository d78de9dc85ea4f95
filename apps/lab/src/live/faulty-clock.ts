// A real clock that runs at a wrong rate, or shows a wrong date.
import type { Clock, Timer } from '@quorate/core'
import type { Conditions } from './protocol.ts'

/** A clock that follows the current conditions. */
export function faultyClock(
  real: Clock,
  conditions: () => Pick<Conditions, 'clockRate' | 'dateOffsetMs'>,
): Clock {
  let lookedAt = real.now()
  let aheadMs = 0
  const now = (): number => {
    const realMs = real.now()
    aheadMs += (realMs - lookedAt) * (conditions().clockRate - 1)
    lookedAt = realMs
    return realMs + aheadMs
  }
  return {
    ...real,
    now,
    wallNow() {
      now()
      return real.wallNow() + aheadMs + conditions().dateOffsetMs
    },
    setTimer(delayMs, callback) {
      const dueAt = now() + delayMs
      let timer: Timer
      // The clock may have been slowed since the timer was set.
      const fire = (): void => (now() < dueAt - 1 ? arm() : callback())
      const arm = (): void => {
        timer = real.setTimer((dueAt - now()) / conditions().clockRate, fire)
      }
      arm()
      return { cancel: () => timer.cancel() }
    },
  }
}
