// The replicated record of timers whose command has thrown. A repeating timer ends at its first error, so an operator
// must be able to see that later, also after a failover or restart.
//
// Release 0.3.0 keeps only `state` and `timers` in its snapshots. The record is therefore stored as one timer that is
// never due, which hosts of that release replicate without knowing what it is.
import type { Response } from './messages.ts'
import { FAILURES_ID } from './timers.ts'
import type { StoredTimer, StoredTimers } from './timers.ts'

/** The limit is per command, so that a command that often refuses cannot displace the failure of a nightly job. */
const FAILURES_PER_COMMAND_MAX = 10
const ERROR_LENGTH_MAX = 256

/** A timer whose command has thrown at the time `at`. */
export interface FailedTimer extends Pick<StoredTimer, 'at' | 'name' | 'user'> {
  readonly error: string
}

type Failures = Record<string, FailedTimer>

function failuresIn(timers: StoredTimers): Failures | undefined {
  return (timers[FAILURES_ID] as { readonly failures?: Failures } | undefined)?.failures
}

/** The failed timers with their ids. A host of release 0.3.0 schedules an id again without deleting its failure. */
export function failedTimers(timers: StoredTimers): readonly (readonly [string, FailedTimer])[] {
  // During a batch, a deleted member is still in place.
  return Object.entries(failuresIn(timers) ?? {}).filter(
    ([id, failed]) => (failed as unknown) !== undefined && timers[id] === undefined,
  )
}

/** The error of a response, short enough to store. */
export function errorText(response: string): string {
  const { error } = JSON.parse(response) as Response
  return `${error?.name}: ${error?.message}`.slice(0, ERROR_LENGTH_MAX)
}

/** Records that a timer has failed with `response`. `timers` must belong to a draft. */
export function recordFailure(
  timers: StoredTimers,
  id: string,
  { at, name, user }: StoredTimer,
  response: string,
): void {
  const failed = { at, name, user, error: errorText(response) }
  const failures = failuresIn(timers)
  if (failures === undefined) {
    const record = { at: Number.MAX_SAFE_INTEGER, name: '', args: [], failures: { [id]: failed } }
    timers[FAILURES_ID] = record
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
  const failures = failuresIn(timers)
  return failures !== undefined && id in failures && delete failures[id]
}

/** Deletes a timer and its failure, and returns whether the timer was waiting. `timers` must belong to a draft. */
export function cancelTimer(timers: StoredTimers, given: unknown): boolean {
  const id = String(given)
  forgetFailure(timers, id)
  return id !== FAILURES_ID && id in timers && delete timers[id]
}
