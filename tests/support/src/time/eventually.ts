// Polls until something on the real clock meets a condition, for at most `PATIENCE_MS`.
import { inspect } from 'node:util'
import { isQuorateError } from '../../../../packages/core/src/index.ts'
import { vi } from 'vitest'
import { PATIENCE_MS } from './patience.ts'

/**
 * Polls `look`, and resolves with its result once `isEnough` accepts it: by default, once it is anything but
 * `false`, `undefined` or 0. A poll that times out is retried; any other error ends the wait.
 *
 * @param intervalMs - the delay between polls
 */
export async function eventually<T>(
  look: () => T | Promise<T>,
  isEnough: (seen: T) => boolean = Boolean,
  intervalMs = 5,
): Promise<T> {
  let seen: T | undefined
  const isSo = async (): Promise<boolean> => {
    try {
      seen = await look()
    } catch (error) {
      if (!isQuorateError(error, 'TIMEOUT')) throw error
      return false
    }
    return isEnough(seen)
  }
  try {
    await vi.waitUntil(isSo, { timeout: PATIENCE_MS, interval: intervalMs })
  } catch (cause) {
    throw new Error(`the last look gave ${inspect(seen, { depth: 6 })}`, { cause })
  }
  return seen as T
}

/**
 * Calls `attempt` until it does not throw, and resolves with its result. At the limit, rejects with its last error.
 *
 * @param intervalMs - the delay between attempts
 */
export function eventuallyPasses<T>(attempt: () => T | Promise<T>, intervalMs = 50): Promise<T> {
  return vi.waitFor(attempt, { timeout: PATIENCE_MS, interval: intervalMs })
}
