// How a call stands, for tests on a clock that they move.
import type { ManualClock } from './manual-clock.ts'

/** Resolves once all promises that can settle have. */
export function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** Lets time pass, in steps between which promises settle. */
export async function pass(clock: ManualClock, ms: number, stepMs = ms): Promise<void> {
  await settled()
  let left = ms
  do {
    clock.advance(Math.min(left, stepMs))
    left -= stepMs
    await settled()
  } while (left > 0)
}

/** A call that may not have ended. */
export interface Outcome<T> {
  /** `'waits'`, `'done'`, or the code of its error. */
  state: unknown
  value?: T
  error?: unknown
}

/** Follows a call. */
export function outcomeOf<T>(call: Promise<T>): Outcome<T> {
  const outcome: Outcome<T> = { state: 'waits' }
  call.then(
    (value) => Object.assign(outcome, { state: 'done', value }),
    (error: { code?: unknown }) => Object.assign(outcome, { state: error.code ?? error, error }),
  )
  return outcome
}
