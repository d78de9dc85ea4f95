// Executes a request about an attempt, which is one try at running a task. A request starts the
// attempt, reports that the attempt is still running, or ends the attempt. The request runs as part
// of a batch, a group of requests whose changes are committed together.
import type { CommandRunner } from '../../batches/command-runner.ts'
import { errorText, keptWork, recordFailure } from '../timers/failed-timers.ts'
import { isTask } from '../timers/stored-timers.ts'
import type { StoredTimer } from '../timers/stored-timers.ts'
import type { TimerId } from '../timers/timers.ts'
import type { StoredTask } from './stored-task.ts'
import { runTaskStep } from './task-steps.ts'
import type { StepContext, TaskRequest } from './task-steps.ts'

/**
 * Returns whether the request was accepted. Throws if this host does not know the cluster's time.
 * The host that runs the attempt then resends the request.
 *
 * A task's result is stored even if it exceeds the quota, because the task's `done` command needs
 * the result and may itself free space. The added bytes are recorded as an `Overdraft`, so that
 * their total can be limited.
 */
export function runTaskRequest(runner: CommandRunner, request: TaskRequest): boolean {
  const { machine } = runner
  const found = machine.tasks.get(request.idempotencyKey)
  if (found === undefined) return false
  const { id, key } = found
  // Check the stored task too. The index `machine.tasks` reflects only committed changes, and an
  // earlier request in this batch may have cancelled, replaced or ended the task.
  const current = machine.timersOf(key)[id]
  if (!isTask(current) || current.task.idempotencyKey !== request.idempotencyKey) return false
  const { name } = current
  const { refusals, writes } = runner
  try {
    return runStep(runner, found, request, request.step === 'succeed')
  } catch (error) {
    if (runner.refusals === refusals) throw error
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
        // Record the failure for operators, unless it is an expected one, such as a declined card.
        // A failure is expected if the error is an `ApplicationError` (recognized by its `details`)
        // and the task has a `failed` command to handle it.
        if (error === undefined || (timer !== undefined && error.details !== undefined)) return
        const kept = {
          cause: request.step === 'fail' ? request.cause : undefined,
          // Keep the task so that an operator can retry it, unless it has a `failed` command. That
          // command runs now, and a retry would run a second `done` or `failed` for the same task.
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
