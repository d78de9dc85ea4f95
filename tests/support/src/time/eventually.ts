// Polls until a cluster on the real clock meets a condition. How long that takes proves nothing, so the only limit
// is one for tests that hang.
import { isQuorateError } from '../../../../packages/core/src/index.ts'
import { vi } from 'vitest'

const HANGS_MS = 500_000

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
    await vi.waitUntil(isSo, { timeout: HANGS_MS, interval: intervalMs })
  } catch (cause) {
    throw new Error(`the last look gave ${JSON.stringify(seen)}`, { cause })
  }
  return seen as T
}
