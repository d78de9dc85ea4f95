// The time limits of the application's functions (ADR 100), and the errors for a function that was
// stopped at its limit or interrupted by a host failure.
import { QuorateError, crc32c, isQuorateError } from '@quorate/core'
import type { Clock } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { bytesOf } from '../calls/messages.ts'

const LIMIT_MS_MIN = 250
/**
 * After a slow function has ended, its host needs time to reconnect and to write the result to the
 * log. The other hosts wait this long for that result.
 */
export const GRACE_MS = 15_000
const DEFAULTS = { functionTimeoutMs: 90_000, migrationTimeoutMs: 3_600_000 }

/** The time limits of a program's functions. A limit of `Infinity` never stops a function. */
export type TimeLimits = Readonly<Record<'functionTimeoutMs' | 'migrationTimeoutMs', number>>
/** The time limits as options of a definition, before defaults are applied. */
export type TimeLimitOptions = { readonly [Name in keyof TimeLimits]?: number | undefined }

/** @throws QuorateError `INVALID_OPTIONS` */
export function timeLimitsOf(options: TimeLimitOptions): TimeLimits {
  const checked = (name: keyof TimeLimits): number => {
    const limitMs = options[name] ?? DEFAULTS[name]
    return limitMs === Infinity ? limitMs : checkInteger(name, limitMs, LIMIT_MS_MIN, 2 ** 31 - 1)
  }
  return {
    functionTimeoutMs: checked('functionTimeoutMs'),
    migrationTimeoutMs: checked('migrationTimeoutMs'),
  }
}

/**
 * Returns the name of the limit for migrating one record. It is the lower of the two limits. The
 * default `migrationTimeoutMs` of an hour is meant for migrating a whole state, and a single record
 * must not block its shard for that long.
 */
export function recordLimitOf({
  functionTimeoutMs,
  migrationTimeoutMs,
}: TimeLimits): keyof TimeLimits {
  return migrationTimeoutMs < functionTimeoutMs ? 'migrationTimeoutMs' : 'functionTimeoutMs'
}

/**
 * Runs `work` under a time limit, and returns whether it has finished. If the clock has no
 * `runWithin`, `work` runs without a limit.
 */
export function runWithin(clock: Clock, limitMs: number, work: () => void): boolean {
  if (clock.runWithin !== undefined && limitMs !== Infinity) return clock.runWithin(limitMs, work)
  work()
  return true
}

/**
 * Returns a short fingerprint of a string: its length and checksum. Fingerprints are stored in the
 * replicated state, so the format must not change.
 */
export function keyOf(text: string): string {
  return `${text.length}-${crc32c(bytesOf(text))}`
}

/** @param what - names the function, such as `the query "count"` */
export function stoppedError(
  what: string,
  limits: TimeLimits,
  option: keyof TimeLimits = 'functionTimeoutMs',
): QuorateError {
  const message = `${what} did not finish within ${limits[option]} ms, and has changed nothing; look for an endless loop, or raise ${option}`
  return new QuorateError('LIMIT_EXCEEDED', message, { details: { reason: 'unfinished' } })
}

export function isStop(error: unknown): boolean {
  return isQuorateError(error, 'LIMIT_EXCEEDED') && error.details['reason'] === 'unfinished'
}

/**
 * Returns the error for a slow function whose host failed while running it. It is unknown whether
 * the function would have finished, and whether it caused the failure.
 */
export function interruptedError(what: string): QuorateError {
  const message = `${what} was slow, and its host failed while running it; it has changed nothing, and gets no further attempt in case it is endless`
  return new QuorateError('LIMIT_EXCEEDED', message, { details: { reason: 'unfinished' } })
}
