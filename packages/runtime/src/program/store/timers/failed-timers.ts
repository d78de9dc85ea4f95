// The replicated record of timers whose command has thrown. A repeating timer ends at its first error, so an operator
// must be able to see that later, also after a failover or restart.
import type { Response } from '../../calls/messages.ts'
import { FAILURES_ID, failureLogIn, newFailureLog } from './stored-timers.ts'
import type { FailedTimer, StoredTimers } from './stored-timers.ts'

/** The limit is per command, so that a command that often refuses cannot displace the failure of a nightly job. */
const FAILURES_PER_COMMAND_MAX = 10
const ERROR_LENGTH_MAX = 256

/** Numbers of failures, by kind and function. */
export type FailureCounts = Readonly<Record<'timer' | 'task', Map<string, number>>>

/** The failed timers with their ids. A host of release 0.3.0 schedules an id again without deleting its failure. */
export function failedTimers(timers: StoredTimers): readonly (readonly [string, FailedTimer])[] {
  // During a batch, a deleted member is still in place.
  return Object.entries(failureLogIn(timers)?.failures ?? {}).filter(
    ([id, failed]) => (failed as unknown) !== undefined && timers[id] === undefined,
  )
}

/** The error of a response, short enough to store. */
export function errorText(response: string | Response): string {
  const { error } = typeof response === 'string' ? (JSON.parse(response) as Response) : response
  return `${error?.name}: ${error?.message}`.slice(0, ERROR_LENGTH_MAX)
}

/** Records that a timer has failed, without its arguments. `timers` must belong to a draft. */
export function recordFailure(timers: StoredTimers, id: string, timer: FailedTimer): void {
  const { kind, at, name, user, key, error } = timer
  const failed: FailedTimer = { kind, at, name, user, key, error }
  const failures = failureLogIn(timers)?.failures
  if (failures === undefined) {
    timers[FAILURES_ID] = newFailureLog({ [id]: failed })
    return
  }
  const earlier = Object.entries(failures)
    .filter(([, other]) => other.name === name)
    .sort(([, a], [, b]) => a.at - b.at)
  for (const [oldest] of earlier.slice(0, 1 - FAILURES_PER_COMMAND_MAX)) delete failures[oldest]
  failures[id] = failed
}

/** Deletes the failure of a timer, and returns whether there was one. `timers` must belong to a draft. */
export function forgetFailure(timers: StoredTimers, id: string): boolean {
  const failures = failureLogIn(timers)?.failures
  return failures !== undefined && id in failures && delete failures[id]
}

/** Deletes a timer and its failure, and returns whether the timer was waiting. `timers` must belong to a draft. */
export function cancelTimer(timers: StoredTimers, given: unknown): boolean {
  const id = String(given)
  forgetFailure(timers, id)
  return id !== FAILURES_ID && id in timers && delete timers[id]
}

/** Adds the failures among `timers` to `counts`, or subtracts them. */
export function countFailures(counts: FailureCounts, timers: StoredTimers, sign: 1 | -1): void {
  for (const [, { kind = 'timer', name }] of failedTimers(timers)) {
    const count = (counts[kind].get(name) ?? 0) + sign
    if (count === 0) counts[kind].delete(name)
    else counts[kind].set(name, count)
  }
}
