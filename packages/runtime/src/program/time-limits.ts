// The time limits of the application's functions (ADR 100), and the errors of a function that has not finished.
import { QuorateError, checkInteger } from '@quorate/core'
import type { Clock } from '@quorate/core'

/** Every function first gets this long, which is well below an election timeout. One that needs more is called slow. */
export const SHORT_LIMIT_MS = 250
/** How long a host may need after a slow function to reconnect and report, before the others take it for dead. */
export const GRACE_MS = 15_000
const DEFAULTS = { functionTimeoutMs: 90_000, migrationTimeoutMs: 3_600_000 }

/** The long limits of a program. With `Infinity`, its functions are never stopped, not even at the short limit. */
export type TimeLimits = Readonly<Record<'functionTimeoutMs' | 'migrationTimeoutMs', number>>
/** The limits as the application gives them. */
export type TimeLimitOptions = { readonly [Name in keyof TimeLimits]?: number | undefined }

/** @throws QuorateError `INVALID_OPTIONS` */
export function timeLimitsOf(options: TimeLimitOptions): TimeLimits {
  const checked = (name: keyof TimeLimits): number => {
    const limitMs = options[name] ?? DEFAULTS[name]
    return limitMs === Infinity ? limitMs : checkInteger(name, limitMs, SHORT_LIMIT_MS, 2 ** 31 - 1)
  }
  return {
    functionTimeoutMs: checked('functionTimeoutMs'),
    migrationTimeoutMs: checked('migrationTimeoutMs'),
  }
}

/**
 * Returns whether `work` has finished. It can be stopped between any two instructions, and no `catch` or `finally` runs
 * then. It must therefore change only what the caller can undo or discard.
 */
export function runWithin(
  clock: Pick<Clock, 'runWithin'>,
  limitMs: number,
  work: () => void,
): boolean {
  if (clock.runWithin !== undefined && limitMs !== Infinity) return clock.runWithin(limitMs, work)
  work()
  return true
}

/** @param what - names the function, such as `the query "count"` */
export function stoppedError(
  what: string,
  limits: TimeLimits,
  option: keyof TimeLimits = 'functionTimeoutMs',
): QuorateError {
  const message = `${what} did not finish within ${limits[option]} ms, and has changed nothing; look for an endless loop, or raise ${option}`
  return new QuorateError('LIMIT_EXCEEDED', message)
}

/** Nobody can tell whether the function would have finished, or has even caused the failure of its host. */
export function interruptedError(what: string): QuorateError {
  const message = `${what} was slow, and its host failed while running it; it has changed nothing, and gets no further attempt in case it is endless`
  return new QuorateError('LIMIT_EXCEEDED', message)
}
