// Runs a step of a task within a batch.
import type { CommandRunner } from '../../batches/command-runner.ts'
import { errorText, keptWork, recordFailure } from '../timers/failed-timers.ts'
import { isTask } from '../timers/stored-timers.ts'
import type { StoredTimer } from '../timers/stored-timers.ts'
import type { TimerId } from '../timers/timers.ts'
import type { StoredTask } from './stored-task.ts'
import { runTaskStep } from './task-steps.ts'
import type { StepContext, TaskRequest } from './task-steps.ts'

/**
 * Returns whether the request was accepted. Throws if the time is unknown; the attempt then sends the request again.
 *
 * A result that does not fit the quota is stored with an overdraft, because its command may be what frees the space.
 * If the cluster has a host of release 0.4.0, which would not repay the overdraft, this function throws instead.
 */
export function runTaskRequest(runner: CommandRunner, request: TaskRequest): boolean {
  const { machine } = runner
  const found = machine.tasks.get(request.idempotencyKey)
  if (found === undefined) return false
  const { id, key } = found
  // The index does not show what earlier requests of this batch have cancelled, replaced or ended.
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
        // An `ApplicationError` that a command handles, such as a declined card, needs no operator.
        if (error === undefined || (timer !== undefined && error.details !== undefined)) return
        const kept = runner.keepsWork && {
          cause: request.step === 'fail' ? request.cause : undefined,
          // Keep the task for a retry only if it has no `failed` command. Otherwise a retry would give the task a second outcome.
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
