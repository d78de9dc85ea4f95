// Executes a request that starts, renews or ends an attempt of a task. The request runs as part of
// a batch, a group of requests whose changes are committed together.
import type { CommandRunner } from '../../batches/command-runner.ts'
import { errorText, keptWork, recordFailure } from '../timers/failed-timers.ts'
import { isTask } from '../timers/stored-timers.ts'
import type { StoredTimer } from '../timers/stored-timers.ts'
import type { TimerId } from '../timers/timers.ts'
import type { StoredTask } from './stored-task.ts'
import { runTaskStep } from './task-steps.ts'
import type { StepContext, TaskRequest } from './task-steps.ts'

/**
 * Returns whether the request was accepted. Throws if this host does not know the cluster's time,
 * in which case the attempt resends the request.
 *
 * A task's result is stored even if it exceeds the quota, because the `done` command that receives
 * it may be what frees space. The excess is recorded as an `Overdraft`. Release 0.4.0 ignores
 * overdrafts, so if the cluster has such a host, this function throws the quota error instead.
 */
export function runTaskRequest(runner: CommandRunner, request: TaskRequest): boolean {
  const { machine } = runner
  const found = machine.tasks.get(request.idempotencyKey)
  if (found === undefined) return false
  const { id, key } = found
  // Check the stored task too. The index reflects only committed changes, and an earlier request in
  // this batch may have cancelled, replaced or ended the task.
  const current = machine.timersOf(key)[id]
  if (!isTask(current) || current.task.idempotencyKey !== request.idempotencyKey) return false
  const { name } = current
  const { refusals, writes } = runner
  try {
    return runStep(runner, found, request, request.step === 'succeed')
  } catch (error) {
    if (runner.refusals === refusals || !runner.keepsWork) throw error
  }
  const { growth } = writes
  runStep(runner, found, request, false)
  const overdraft = { task: name, bytes: writes.growth - growth }
  runner.changeTimers(key, (timers) => Object.assign(timers[id] as StoredTimer, { overdraft }))
  return true
}

function runStep(
  runner: CommandRunner,
  { id, key }: TimerId,
  request: TaskRequest,
  needsQuota: boolean,
): boolean {
  const { machine } = runner
  const current = machine.timersOf(key)[id] as StoredTask
  let isAccepted = false
  runner.atomically(needsQuota, () => {
    const nowMs = runner.now()
    runner.changeTimers(key, (timers) => {
      const end: StepContext['end'] = (timer, error) => {
        if (timer === undefined) delete timers[id]
        else timers[id] = timer
        // Record the failure for operators, unless it is an `ApplicationError` (which has
        // `details`) that a `failed` command handles. Such an error, like a declined card, is
        // expected.
        if (error === undefined || (timer !== undefined && error.details !== undefined)) return
        const kept = runner.keepsWork && {
          cause: request.step === 'fail' ? request.cause : undefined,
          // Allow a retry only if the task has no `failed` command. Otherwise that command runs
          // now, and a retry would run a second outcome command.
          work: timer === undefined ? keptWork(current) : undefined,
        }
        const failed = { ...current, at: nowMs, error: errorText({ error }), ...kept }
        recordFailure(timers, id, { ...failed, kind: 'task' })
      }
      const context = { nowMs, random: machine.random, end }
      isAccepted = runTaskStep(timers[id] as StoredTask, request, context)
    })
  })
  return isAccepted
}
