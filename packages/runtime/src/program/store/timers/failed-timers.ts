// The replicated record of failed timers and tasks, which an operator can retry or dismiss (ADR 106).
import { errorOf } from '../../calls/messages.ts'
import type { Response } from '../../calls/messages.ts'
import type { StoredTask } from '../tasks/stored-task.ts'
import { FAILURES_ID, failureLogIn, isTask, newFailureLog } from './stored-timers.ts'
import type { FailedTimer, KeptWork, StoredTimer, StoredTimers } from './stored-timers.ts'

const ERROR_LENGTH_MAX = 256
const CAUSES_MAX = 3

/**
 * The failed timers with their ids. Ids that are scheduled again are skipped, because a host of release 0.3.0 reschedules an
 * id without deleting its failure.
 */
export function failedTimers(timers: StoredTimers): readonly (readonly [string, FailedTimer])[] {
  // During a batch, a deleted member keeps its key, with the value `undefined`.
  return Object.entries(failureLogIn(timers)?.failures ?? {}).filter(
    ([id, failed]) => (failed as unknown) !== undefined && timers[id] === undefined,
  )
}

/** The error of a response, short enough to store. */
export function errorText(response: string | Response): string {
  const { error } = typeof response === 'string' ? (JSON.parse(response) as Response) : response
  return `${error?.name}: ${error?.message}`.slice(0, ERROR_LENGTH_MAX)
}

/** The causes of a thrown value, such as the refused connection behind "fetch failed". Never throws. */
export function causeText(thrown: unknown): string | undefined {
  const texts: string[] = []
  try {
    for (let link = thrown; texts.length < CAUSES_MAX;) {
      link = link instanceof AggregateError ? link.errors[0] : (link as Error | undefined)?.cause
      if (link === undefined || link === null) break
      texts.push(errorText({ error: errorOf(link) }))
    }
  } catch {
    // A getter has thrown, which ends the chain.
  }
  return texts.join('; ') || undefined
}

export function keptWork(member: StoredTimer | StoredTask): KeptWork {
  const json = JSON.stringify(member)
  if (isTask(member)) return { type: 'task', json }
  return { type: member.isOutcome ? 'outcome' : 'timer', json }
}

/** Records a failure. `timers` must belong to a draft. */
export function recordFailure(timers: StoredTimers, id: string, timer: FailedTimer): void {
  const { kind, at, name, user, key, error, cause, work } = timer
  const failed: FailedTimer = { kind, at, name, user, key, error, cause, work }
  const failures = failureLogIn(timers)?.failures
  if (failures === undefined) timers[FAILURES_ID] = newFailureLog({ [id]: failed })
  else failures[id] = failed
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
