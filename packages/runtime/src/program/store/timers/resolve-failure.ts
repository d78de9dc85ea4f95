// Retries or dismisses a failure within a batch.
import type { CommandRunner } from '../../batches/command-runner.ts'
import type { ResolveRequest } from '../../calls/messages.ts'
import type { StoredTask } from '../tasks/stored-task.ts'
import { forgetFailure } from './failed-timers.ts'
import { FAILURES_ID, failureLogIn, isTask } from './stored-timers.ts'
import type { StoredTimer, StoredTimers } from './stored-timers.ts'

type Work = StoredTimer | StoredTask

/** The idempotency keys that each batch has retried, which the index does not show yet. */
const retried = new WeakMap<CommandRunner, Set<string>>()

/** Returns whether the failure was resolved. A retry skips the quota check, because the retried work may be what frees space. */
export function resolveFailure(
  runner: CommandRunner,
  { action, id, key, at }: ResolveRequest,
): boolean {
  const current = runner.machine.timersOf(key)
  const failed = failureLogIn(current)?.failures[id]
  if (failed?.at !== at || current[id] !== undefined) return false
  const work =
    action === 'retry' && failed.work ? (JSON.parse(failed.work.json) as Work) : undefined
  if (action === 'retry' && (work === undefined || isCopy(runner, work))) return false
  const emptiesLog = key !== undefined && logsOnly(current, id)
  runner.atomically(false, () =>
    runner.changeTimers(key, (timers) => {
      if (emptiesLog) delete timers[FAILURES_ID]
      else forgetFailure(timers, id)
      if (work !== undefined) timers[id] = dueAgain(work, Math.floor(runner.now()))
    }),
  )
  return true
}

/** Whether the failure log holds nothing but `id`. During a batch, a deleted member keeps its key, with the value `undefined`. */
function logsOnly(timers: StoredTimers, id: string): boolean {
  const { failures = {}, interrupted } = failureLogIn(timers) ?? {}
  for (const other in failures) if (other !== id && failures[other] !== undefined) return false
  return interrupted === undefined
}

/**
 * Whether the shard already has a task with this idempotency key. An import can copy a failed task to a second key, but a
 * shard can run only one task per idempotency key.
 */
function isCopy(runner: CommandRunner, work: Work): boolean {
  if (!isTask(work)) return false
  const { idempotencyKey } = work.task
  const keys = retried.get(runner) ?? new Set()
  if (keys.has(idempotencyKey) || runner.machine.tasks.get(idempotencyKey) !== undefined)
    return true
  retried.set(runner, keys.add(idempotencyKey))
  return false
}

/** Makes kept work due again. A task gets all its attempts again. Identities and idempotency keys do not change. */
function dueAgain(member: Work, at: number): Work {
  if (!isTask(member)) return { ...member, at }
  return { ...member, task: { ...member.task, at, failures: 0, expiries: 0, lease: undefined } }
}
