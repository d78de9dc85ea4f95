// Logs messages about the tasks of one store on a host. The messages are rate-limited, because an
// outage of an external service makes many tasks fail with the same error.
import type { LogFields } from '@quorate/core'
import type { Host } from '../../../api/host.ts'
import { stackOf } from '../../calls/stacks.ts'
import type { StoredTask } from './stored-task.ts'
import type { TaskOutcome } from './task-outcome.ts'

const LOG_EVERY_MS = 10_000

export class TaskLog {
  readonly #host: Host
  readonly #store: string
  readonly #pauses = new Map<string, { readonly untilMs: number; suppressed: number }>()

  constructor(host: Host, store: string) {
    this.#host = host
    this.#store = store
  }

  /**
   * Logs a failed attempt of a task. `task.failed` names the command that handles the task's final
   * failure. If the task has such a command and ends with an `ApplicationError`, the failure is
   * expected, and is logged only at debug level.
   */
  outcome({ name, task }: StoredTask, outcome: TaskOutcome, thrown: unknown): void {
    if (outcome.step === 'succeed') return
    const { error, cause, isFinal } = outcome
    const fields = { attempt: task.started + 1, error, cause, stack: stackOf(thrown) }
    const isHandled = error.details !== undefined && task.failed !== undefined
    if (isFinal || (task.failures ?? 0) + 1 >= task.attempts)
      this.#write(isHandled ? 'debug' : 'error', name, 'a task has failed', fields)
    else this.#write('warn', name, 'an attempt of a task has failed, and will be retried', fields)
  }

  missing(name: string): void {
    const message = `tasks are waiting, because no reachable replica implements them: start the hosts with withTasks(definition, { ${name} })`
    this.#write('error', name, message)
  }

  #write(
    level: 'debug' | 'warn' | 'error',
    task: string,
    message: string,
    fields?: LogFields,
  ): void {
    const { clock, logger } = this.#host
    const key = `${level}/${task}/${message}`
    const pause = this.#pauses.get(key)
    if (pause !== undefined && clock.now() < pause.untilMs) return void pause.suppressed++
    this.#pauses.set(key, { untilMs: clock.now() + LOG_EVERY_MS, suppressed: 0 })
    const count = 1 + (pause?.suppressed ?? 0)
    logger[level]({ store: this.#store, task, count, ...fields }, message)
  }
}
