// Sleep and exponential backoff on an injected clock, for every retry loop.
import type { Clock } from './clock.ts'
import { offAbort, onAbort } from './lifecycle.ts'
import type { Random } from './random.ts'

/**
 * The delay before a retry: `minMs`, doubled for each earlier retry, up to `maxMs`.
 *
 * @param random - adds jitter: the result is then 50 to 100 % of that delay
 */
export function backoffMs(retries: number, minMs: number, maxMs: number, random?: Random): number {
  const delayMs = Math.min(maxMs, minMs * 2 ** Math.min(retries, 30))
  return random === undefined ? delayMs : delayMs * (0.5 + random.fraction() / 2)
}

/** Resolves after `delayMs`, or once the signal is aborted. */
export function sleep(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve()
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel()
      if (signal !== undefined) offAbort(signal, end)
      resolve()
    }
    const timer = clock.setTimer(delayMs, end)
    if (signal !== undefined) onAbort(signal, end)
  })
}

/** Resolves with whether `work` has finished within `timeoutMs`. The work is not cancelled. */
export function finishesWithin(
  clock: Clock,
  work: Promise<void>,
  timeoutMs: number,
): Promise<boolean> {
  const over = new AbortController()
  const limit = sleep(clock, timeoutMs, over.signal)
  return Promise.race([work.then(() => true), limit.then(() => false)]).finally(() => over.abort())
}
