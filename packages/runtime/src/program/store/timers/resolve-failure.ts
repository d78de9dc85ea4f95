// Executes a request to retry or dismiss a failed timer or task, as part of a batch of commands.
// Failed timers and tasks are listed in a failure log, and both actions remove the entry from that
// log.
import type { CommandRunner } from '../../batches/command-runner.ts'
import type { ResolveRequest } from '../../calls/messages.ts'
import type { StoredTask } from '../tasks/stored-task.ts'
import { forgetFailure } from './failed-timers.ts'
import { FAILURES_ID, failureLogIn, isTask } from './stored-timers.ts'
import type { StoredTimer, StoredTimers } from './stored-timers.ts'

type Work = StoredTimer | StoredTask

/**
 * The idempotency keys of the tasks that each batch has retried. They are tracked here because
 * `machine.tasks` does not contain these tasks until the batch is committed.
 */
const retried = new WeakMap<CommandRunner, Set<string>>()

/**
 * Retries or dismisses a failure, and returns whether the request took effect. A retry is not
 * checked against the storage quota, because the retried timer or task may be the one that frees
 * space.
 */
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

/**
 * Whether the failure log has no entry other than `id`. An entry that the current batch has deleted
 * is still present as `undefined`, and does not count.
 */
function logsOnly(timers: StoredTimers, id: string): boolean {
  const { failures = {}, interrupted } = failureLogIn(timers) ?? {}
  for (const other in failures) if (other !== id && failures[other] !== undefined) return false
  return interrupted === undefined
}

/**
 * Whether `work` is a task whose idempotency key is already in use in this shard. Importing records
 * can copy a failed task into a second record, but a shard can hold only one task per idempotency
 * key. If the idempotency key is free, this function reserves it for the rest of the batch.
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

/**
 * Returns a copy of a failed timer or task, and makes the copy due at `at`. A task's counts of
 * failures and interruptions are reset. A timer keeps its UUID (`identity`), and a task keeps its
 * idempotency key.
 */
function dueAgain(member: Work, at: number): Work {
  if (!isTask(member)) return { ...member, at }
  return { ...member, task: { ...member.task, at, failures: 0, expiries: 0, lease: undefined } }
}
