// Runs a step of a task within a batch.
import type { CommandRunner } from '../../batches/command-runner.ts'
import { errorText, recordFailure } from '../timers/failed-timers.ts'
import { isTask } from '../timers/stored-timers.ts'
import type { StoredTask } from './stored-task.ts'
import { runTaskStep } from './task-steps.ts'
import type { StepContext, TaskRequest } from './task-steps.ts'

/**
 * Returns whether the request was accepted. Throws if the time is unknown, or a result does not fit the quota; the attempt
 * then keeps its lease and its slot, and sends the result again.
 */
export function runTaskRequest(runner: CommandRunner, request: TaskRequest): boolean {
  const { machine } = runner
  const found = machine.tasks.get(request.idempotencyKey)
  if (found === undefined) return false
  const { id, key } = found
  // The index does not show what earlier requests of this batch have cancelled, replaced or ended.
  const current = machine.timersOf(key)[id]
  if (!isTask(current) || current.task.idempotencyKey !== request.idempotencyKey) return false
  let isAccepted = false
  runner.atomically(request.step === 'succeed', () => {
    const nowMs = runner.now()
    runner.changeTimers(key, (timers) => {
      const end: StepContext['end'] = (timer, error) => {
        if (timer === undefined) delete timers[id]
        else timers[id] = timer
        // An `ApplicationError` that a command handles, such as a declined card, needs no operator.
        if (error !== undefined && (timer === undefined || error.details === undefined))
          recordFailure(timers, id, {
            ...current,
            kind: 'task',
            at: nowMs,
            error: errorText({ error }),
          })
      }
      isAccepted = runTaskStep(timers[id] as StoredTask, request, {
        nowMs,
        random: machine.random,
        end,
      })
    })
  })
  return isAccepted
}
