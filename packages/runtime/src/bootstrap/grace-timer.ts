// A timer for the periods in which an empty host waits for its peers (ADR 53).
import type { Clock, Timer } from '@quorate/core'

const STEP_MS = 250

/**
 * Calls `callback` once the host has run for `delayMs`. A blocked event loop or a paused process counts as one step,
 * because the host accepts no connection meanwhile, and would take running peers for absent.
 */
export function setGraceTimer(clock: Clock, delayMs: number, callback: () => void): Timer {
  let timer: Timer
  const step = (leftMs: number): void => {
    const next = leftMs > STEP_MS ? () => step(leftMs - STEP_MS) : callback
    timer = clock.setTimer(Math.min(leftMs, STEP_MS), next)
  }
  step(delayMs)
  return { cancel: () => timer.cancel() }
}
