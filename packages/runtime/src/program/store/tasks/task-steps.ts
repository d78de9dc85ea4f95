// An attempt is one run of a task's function on a host. An attempt updates the task in the
// replicated state by sending requests called steps. It first acquires a lease, which keeps other
// hosts from starting the task. It renews the lease while the function runs, and finally reports
// the outcome.
//
// Every step is safe to retry, so steps need no client session for deduplication. The step that
// ends a task replaces the task with a timer, and that timer runs the task's `done` or `failed`
// command. Any later report of an outcome finds no task, and a timer fires only once. At most one
// of the two commands therefore runs, and it runs only once.
import type { Random } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import { errorText } from '../timers/failed-timers.ts'
import { isRestrictedWork, withRestriction } from '../timers/stored-timers.ts'
import type { StoredTimer } from '../timers/stored-timers.ts'
import type { StoredTask, TaskState } from './stored-task.ts'
import type { TaskError, TaskOutcome } from './task-outcome.ts'

/**
 * The duration of a lease. It is long enough to outlast a leader election. If a host crashes,
 * another host restarts the crashed host's tasks once their leases have expired.
 */
export const TASK_LEASE_MS = 6_000
export const BACKOFF_MS: Readonly<Record<'min' | 'max', number>> = { min: 1_000, max: 300_000 }
/**
 * A task fails once its lease has expired this many times. If the task's option `attempts` is
 * larger, that option is the limit instead.
 *
 * An expired lease does not count as a failed attempt, because the task's function may never have
 * started. Expiries still need a limit. Without one, a task that crashes its process would crash
 * one host after another forever.
 */
export const EXPIRIES_MAX = 10

/**
 * A `start` step carries the task's `at` and `started` fields, as the sender has read them. The
 * step is refused if those fields have changed since, for example because another host has started
 * the task first.
 */
export type TaskStep =
  | ({ readonly step: 'start' } & Pick<TaskState, 'at' | 'started'>)
  | { readonly step: 'renew' | 'release' }
  | TaskOutcome

/**
 * A request to run one step. Only hosts may send this request, so it is refused if it comes from a
 * remote client. The response says whether the step was accepted.
 */
export type TaskRequest = TaskStep & {
  readonly type: 'task'
  readonly idempotencyKey: string
  readonly lease: string
}

/** What a step needs from the batch of requests that it runs in. */
export interface StepContext {
  readonly nowMs: number
  readonly random: Random
  /**
   * Ends the task by replacing it with `timer`, or by deleting it if `timer` is `undefined`. If the
   * task has failed, `error` is the error to record for operators.
   */
  end(timer: StoredTimer | undefined, error?: TaskError): void
}

/**
 * Applies a step to a task, and returns whether the step was accepted. This function changes
 * `stored` in place, so `stored` must come from the proxy that records state changes for
 * replication.
 */
export function runTaskStep(
  stored: StoredTask,
  request: TaskRequest,
  context: StepContext,
): boolean {
  const { task } = stored
  const nowMs = Math.floor(context.nowMs)
  const end = (name: string | undefined, value: unknown, error?: TaskError): void =>
    context.end(name === undefined ? undefined : outcomeTimer(stored, name, value, nowMs), error)
  // Accept the result of any attempt, even if its lease has expired while the result was in flight.
  if (request.step === 'succeed') {
    end(task.done, request.result)
    return true
  }
  if (task.lease !== request.lease) {
    if (request.step !== 'start' || request.at !== task.at || request.started !== task.started)
      return false
    if (task.lease !== undefined) task.expiries = (task.expiries ?? 0) + 1
    if ((task.expiries ?? 0) >= Math.max(EXPIRIES_MAX, task.attempts)) {
      const message = `the task was interrupted ${task.expiries} times; check whether it crashes or blocks its host`
      const error = { name: 'Error', message, code: 'INTERRUPTED' }
      end(task.failed, error, error)
      return false
    }
    task.started++
    task.lease = request.lease
    // When a task calls a command that throws, the store saves the error and repeats it to later
    // attempts. `task.refusal` lets one attempt run that command again, and the host has read the
    // field for the attempt that starts here. Clear it for later attempts: this attempt might get
    // a new error and act on it, for example with a refund. The command must not succeed after that.
    if (task.refusal !== undefined) task.refusal = undefined
  }
  if (request.step === 'fail') {
    const failures = (task.failures ?? 0) + 1
    if (task.refusal !== request.refusal) task.refusal = request.refusal
    if (request.isFinal || failures >= task.attempts) end(task.failed, request.error, request.error)
    else {
      const delayMs =
        task.retryDelaysMs?.[Math.min(failures, task.retryDelaysMs.length) - 1] ??
        backoffMs(failures - 1, BACKOFF_MS.min, BACKOFF_MS.max, context.random)
      const at = nowMs + Math.ceil(delayMs)
      Object.assign(task, { at, failures, lease: undefined, error: errorText(request) })
    }
  } else if (request.step === 'release') Object.assign(task, { at: nowMs, lease: undefined })
  else task.at = nowMs + TASK_LEASE_MS
  return true
}

function outcomeTimer(stored: StoredTask, name: string, value: unknown, at: number): StoredTimer {
  const { args, user, key } = JSON.parse(JSON.stringify(stored)) as StoredTask
  const all = [value, ...Array.from(args)]
  const timer: StoredTimer = {
    at,
    name,
    args: Object.assign({ length: all.length }, all),
    user,
    key,
    isOutcome: true,
    identity: stored.task.idempotencyKey,
  }
  // A key without a hash tag has no mark, so its outcome gets none either.
  return withRestriction(timer, isRestrictedWork(stored))
}
