// Retries or dismisses a failure within a batch.
import type { CommandRunner } from '../../batches/command-runner.ts'
import type { ResolveRequest } from '../../calls/messages.ts'
import type { StoredTask } from '../tasks/stored-task.ts'
import { forgetFailure } from './failed-timers.ts'
import { failureLogIn, isTask } from './stored-timers.ts'
import type { KeptWork, StoredTimer } from './stored-timers.ts'

/** Returns whether the failure was resolved. A retry needs no quota, because the work may be what frees it. */
export function resolveFailure(
  runner: CommandRunner,
  { action, id, key, at }: ResolveRequest,
): boolean {
  const current = runner.machine.timersOf(key)
  const failed = failureLogIn(current)?.failures[id]
  if (failed?.at !== at || current[id] !== undefined) return false
  const work = action === 'retry' ? failed.work : undefined
  if (action === 'retry' && work === undefined) return false
  runner.atomically(false, () =>
    runner.changeTimers(key, (timers) => {
      forgetFailure(timers, id)
      if (work !== undefined) timers[id] = dueAgain(work, Math.floor(runner.now()))
    }),
  )
  return true
}

/** A task gets all its attempts again. Identities and idempotency keys stay. */
function dueAgain({ json }: KeptWork, at: number): StoredTimer | StoredTask {
  const member = JSON.parse(json) as StoredTimer | StoredTask
  if (!isTask(member)) return { ...member, at }
  return { ...member, task: { ...member.task, at, failures: 0, expiries: 0, lease: undefined } }
}
