// How fast moves may copy: a debt of bytes that time pays off. What is large may begin as soon as
// nothing is owed, and what follows waits until it is paid for.
import { abortError } from '@quorate/core'
import type { Clock } from '@quorate/core'
import { sleep } from '@quorate/core/internal'

/** A bound on bytes over time. */
export interface RateLimiter {
  /**
   * Whether something may begin now; where it may, its bytes are owed. Bytes of {@link RateLimiter.wait} do not delay
   * it, since a caller that waits again and again leaves no moment without a debt.
   */
  take(bytes: number): boolean
  /**
   * Waits until something may begin; its bytes are owed then.
   *
   * @throws QuorateError `ABORTED` once the signal is aborted
   */
  wait(bytes: number, signal: AbortSignal): Promise<void>
  /** Adds the bytes of something that cannot wait; what follows waits for them. */
  owe(bytes: number): void
}

/**
 * Makes a rate limiter.
 *
 * @param bytesPerSecond - infinity: no bound
 */
export function rateLimiter(clock: Clock, bytesPerSecond: number): RateLimiter {
  let owed = 0
  /** The part of the debt that delays `take`. */
  let ahead = 0
  let since = clock.now()
  const isBound = bytesPerSecond !== Number.POSITIVE_INFINITY
  const pay = (): void => {
    const now = clock.now()
    const paid = ((now - since) * bytesPerSecond) / 1_000
    owed = Math.max(0, owed - paid)
    ahead = Math.max(0, ahead - paid)
    since = now
  }
  const owe = (bytes: number): void => {
    if (!isBound) return
    pay()
    owed += bytes
    ahead = owed
  }
  const take = (bytes: number): boolean => {
    if (isBound) pay()
    if (ahead > 0) return false
    owe(bytes)
    return true
  }
  return {
    take,
    owe,
    async wait(bytes, signal) {
      if (!isBound) return
      for (pay(); owed > 0; pay()) {
        if (signal.aborted) throw abortError(signal, 'copying')
        const delay = Math.max(1, Math.ceil((owed * 1_000) / bytesPerSecond))
        await sleep(clock, delay, signal)
      }
      owed = bytes
    },
  }
}
