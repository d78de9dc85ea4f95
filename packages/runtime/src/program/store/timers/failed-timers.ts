// Reads and writes the failure log, which is the replicated list of failed timers and tasks. An
// operator can retry or dismiss each entry (ADR 106). The log is stored in the `timers` object of a
// shard or record, beside the pending timers and tasks.
//
// The functions that change `timers` must be passed a draft of it. A draft is a proxy that records
// changes so that they can be replicated.
import { errorOf } from '../../calls/messages.ts'
import type { Response } from '../../calls/messages.ts'
import type { StoredTask } from '../tasks/stored-task.ts'
import { FAILURES_ID, failureLogIn, isTask, newFailureLog } from './stored-timers.ts'
import type { FailedTimer, KeptWork, StoredTimer, StoredTimers } from './stored-timers.ts'

const ERROR_LENGTH_MAX = 256
const CAUSES_MAX = 3

/**
 * Returns the entries of the failure log with their ids. An entry is skipped if a pending timer or
 * task has the same id. Stored data can have such a pair, and the failure is then outdated.
 */
export function failedTimers(timers: StoredTimers): readonly (readonly [string, FailedTimer])[] {
  // A failure that the current batch of commands has deleted is still present as `undefined`.
  return Object.entries(failureLogIn(timers)?.failures ?? {}).filter(
    ([id, failed]) => (failed as unknown) !== undefined && timers[id] === undefined,
  )
}

/** Formats the error of a response as "name: message", truncated for storage. */
export function errorText(response: string | Response): string {
  const { error } = typeof response === 'string' ? (JSON.parse(response) as Response) : response
  return `${error?.name}: ${error?.message}`.slice(0, ERROR_LENGTH_MAX)
}

/**
 * Formats the chain of causes of a thrown value, such as the refused connection behind "fetch
 * failed". Never throws.
 */
export function causeText(thrown: unknown): string | undefined {
  const texts: string[] = []
  try {
    for (let link = thrown; texts.length < CAUSES_MAX;) {
      link = link instanceof AggregateError ? link.errors[0] : (link as Error | undefined)?.cause
      if (link === undefined || link === null) break
      texts.push(errorText({ error: errorOf(link) }))
    }
  } catch {
    // A getter of one of the errors has thrown. Return the causes collected so far.
  }
  return texts.join('; ') || undefined
}

export function keptWork(member: StoredTimer | StoredTask): KeptWork {
  const json = JSON.stringify(member)
  if (isTask(member)) return { type: 'task', json }
  return { type: member.isOutcome ? 'outcome' : 'timer', json }
}

/** Adds a failure to the log, and creates the log if necessary. */
export function recordFailure(timers: StoredTimers, id: string, timer: FailedTimer): void {
  const { kind, at, name, user, key, error, cause, work } = timer
  const failed: FailedTimer = { kind, at, name, user, key, error, cause, work }
  const failures = failureLogIn(timers)?.failures
  if (failures === undefined) timers[FAILURES_ID] = newFailureLog({ [id]: failed })
  else failures[id] = failed
}

/** Deletes the failure with this id from the log, and returns whether it existed. */
export function forgetFailure(timers: StoredTimers, id: string): boolean {
  const failures = failureLogIn(timers)?.failures
  return failures !== undefined && id in failures && delete failures[id]
}

/**
 * Deletes the timer or task with this id, and any logged failure with this id. Returns whether the
 * timer or task existed.
 */
export function cancelTimer(timers: StoredTimers, given: unknown): boolean {
  const id = String(given)
  forgetFailure(timers, id)
  return id !== FAILURES_ID && id in timers && delete timers[id]
}
