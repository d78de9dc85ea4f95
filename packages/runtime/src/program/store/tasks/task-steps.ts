// The steps of a task in the replicated state: an attempt takes a lease, renews it, and reports its outcome.
//
// Every step is safe to repeat, so the requests need no session. The last step replaces the task with a timer for its `done`
// or `failed` command. Only one outcome can find the task, and a timer fires once, so exactly one command runs.
import type { Random } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import { errorText } from '../timers/failed-timers.ts'
import type { StoredTimer } from '../timers/stored-timers.ts'
import type { StoredTask, TaskState } from './stored-task.ts'
import type { TaskError, TaskOutcome } from './task-outcome.ts'

/** A lease is long enough to outlast an election. After a crash, another host restarts the task within this time. */
export const TASK_LEASE_MS = 6_000
export const BACKOFF_MS: Readonly<Record<'min' | 'max', number>> = { min: 1_000, max: 300_000 }
/**
 * An expired lease does not count against `attempts`, because the function may never have started. It has a limit of its own,
 * or a task that crashes its process would crash the hosts in turn forever.
 */
export const EXPIRIES_MAX = 10

/** A `start` step carries the due time that its sender has seen, and is refused if another host has started the task first. */
export type TaskStep =
  | ({ readonly step: 'start' } & Pick<TaskState, 'at' | 'started'>)
  | { readonly step: 'renew' | 'release' }
  | TaskOutcome

/**
 * A request that only hosts send; gateways refuse its type. The response says whether it was accepted. A host of release
 * 0.3.0 responds with `EXPIRED`.
 */
export type TaskRequest = TaskStep & {
  readonly type: 'task'
  readonly idempotencyKey: string
  readonly lease: string
}

/** The batch that runs a step. */
export interface StepContext {
  readonly nowMs: number
  readonly random: Random
  /** Replaces the task with `timer`, and records `error` for operators. */
  end(timer: StoredTimer | undefined, error?: TaskError): void
}

/** Changes a task, which must belong to a draft, and returns whether the request was accepted. */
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
    // Only this attempt may repeat the refused call. If it is interrupted, it may have acted on a new refusal.
    if (task.refusal !== undefined) task.refusal = undefined
  }
  if (request.step === 'fail') {
    const failures = (task.failures ?? 0) + 1
    if (task.refusal !== request.refusal) task.refusal = request.refusal
    if (request.isFinal || failures >= task.attempts) end(task.failed, request.error, request.error)
    else {
      const delayMs = backoffMs(failures - 1, BACKOFF_MS.min, BACKOFF_MS.max, context.random)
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
  return {
    at,
    name,
    args: Object.assign({ length: all.length }, all),
    user,
    key,
    isOutcome: true,
    identity: stored.task.idempotencyKey,
  }
}
