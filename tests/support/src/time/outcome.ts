// Observes pending calls in tests with a manual clock.
import type { ManualClock } from './manual-clock.ts'

/** Resolves once the microtask queue is empty. */
export function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** Advances a clock in steps, and lets promises settle after each step. */
export async function pass(clock: ManualClock, ms: number, stepMs = ms): Promise<void> {
  await settled()
  let left = ms
  do {
    clock.advance(Math.min(left, stepMs))
    left -= stepMs
    await settled()
  } while (left > 0)
}

/** The current state of a call. */
export interface Outcome<T> {
  /** `'waits'`, `'done'`, or the code of its error. */
  state: unknown
  value?: T
  error?: unknown
}

/** Tracks a call without awaiting it. */
export function outcomeOf<T>(call: Promise<T>): Outcome<T> {
  const outcome: Outcome<T> = { state: 'waits' }
  call.then(
    (value) => Object.assign(outcome, { state: 'done', value }),
    (error: { code?: unknown }) => Object.assign(outcome, { state: error.code ?? error, error }),
  )
  return outcome
}
