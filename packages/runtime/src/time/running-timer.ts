// A timer for waits after which silence counts as evidence, such as the absence of a peer.
import type { Clock, Timer } from '@quorate/core'

const STEP_MS = 250

/**
 * Calls `callback` once this process has run for `delayMs`. A blocked event loop or a paused process counts as one
 * step, because the process reads no input meanwhile.
 */
export function setRunningTimer(clock: Clock, delayMs: number, callback: () => void): Timer {
  let timer: Timer
  const step = (leftMs: number): void => {
    const next = leftMs > STEP_MS ? () => step(leftMs - STEP_MS) : callback
    timer = clock.setTimer(Math.min(leftMs, STEP_MS), next)
  }
  step(delayMs)
  return { cancel: () => timer.cancel() }
}
