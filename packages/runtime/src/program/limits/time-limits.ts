// The time limits of the application's functions (ADR 100), and the errors of a function that has not finished.
import { QuorateError, crc32c, isQuorateError } from '@quorate/core'
import type { Clock } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { bytesOf } from '../calls/messages.ts'

const LIMIT_MS_MIN = 250
/** How long a host may take to reconnect and report after a slow function, before the other hosts consider it failed. */
export const GRACE_MS = 15_000
const DEFAULTS = { functionTimeoutMs: 90_000, migrationTimeoutMs: 3_600_000 }

/** The limits of a program. With `Infinity`, its functions are never stopped. */
export type TimeLimits = Readonly<Record<'functionTimeoutMs' | 'migrationTimeoutMs', number>>
/** The limits as the application gives them. */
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
 * The option that limits the migration of one record: the lower of the two. One record must not block its shard for the hour
 * that the migration of a whole state may take.
 */
export function recordLimitOf({
  functionTimeoutMs,
  migrationTimeoutMs,
}: TimeLimits): keyof TimeLimits {
  return migrationTimeoutMs < functionTimeoutMs ? 'migrationTimeoutMs' : 'functionTimeoutMs'
}

/** `Clock.runWithin`, if the clock has it and there is a limit. */
export function runWithin(clock: Clock, limitMs: number, work: () => void): boolean {
  if (clock.runWithin !== undefined && limitMs !== Infinity) return clock.runWithin(limitMs, work)
  work()
  return true
}

/** A short key for a string of any length. These keys are stored, so the format must not change. */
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
  return isQuorateError(error, 'LIMIT_EXCEEDED') && error.message.includes('an endless loop')
}

/**
 * The error for a function whose host has failed. It is unknown whether the function would have finished, or even caused the
 * failure.
 */
export function interruptedError(what: string): QuorateError {
  const message = `${what} was slow, and its host failed while running it; it has changed nothing, and gets no further attempt in case it is endless`
  return new QuorateError('LIMIT_EXCEEDED', message, { details: { reason: 'unfinished' } })
}
