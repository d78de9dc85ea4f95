// Lets promises and a manual clock take turns, for tests in which nothing depends on real time.
import type { ManualClock } from './manual-clock.ts'

/** Resolves once everything has run that waits for promises alone. */
export const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** Moves a clock in steps, with all that follows from each. */
export async function pass(clock: ManualClock, ms: number, stepMs = ms): Promise<void> {
  await turn()
  for (let left = ms; left > 0; left -= stepMs) {
    clock.advance(Math.min(left, stepMs))
    await turn()
  }
}

/** The outcome of a promise so far. */
export interface Tracked<T> {
  isDone: boolean
  value?: T
  error?: unknown
}

/** Follows a promise without waiting for it. */
export function tracked<T>(promise: Promise<T>): Tracked<T> {
  const state: Tracked<T> = { isDone: false }
  promise.then(
    (value) => Object.assign(state, { isDone: true, value }),
    (error: unknown) => Object.assign(state, { isDone: true, error }),
  )
  return state
}

/** What a call throws; `undefined`: nothing. */
export function thrownBy(call: () => unknown): unknown {
  try {
    call()
    return undefined
  } catch (error) {
    return error
  }
}
