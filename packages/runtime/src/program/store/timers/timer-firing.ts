// Fires due timers, and cancels timers at an operator's request. Both happen as part of a batch, a
// group of requests whose changes are committed together.
import { isQuorateError } from '@quorate/core'
import { footprint } from '../../../json/values.ts'
import type { CommandRunner } from '../../batches/command-runner.ts'
import {
  cancelTimer,
  causeText,
  errorText,
  forgetFailure,
  keptWork,
  recordFailure,
} from './failed-timers.ts'
import { isErrorResponse } from '../../calls/messages.ts'
import { isTimer } from './stored-timers.ts'
import type { StoredTimer } from './stored-timers.ts'
import type { TimerId } from './timers.ts'

/**
 * How long a timer is postponed if the quota is full, if this host does not define the timer's
 * command, or if that command calls a record that a restore has closed. The timer must not fail in
 * these cases, because it has no caller that would retry it.
 */
const POSTPONE_MS = 5_000

/**
 * Deletes a due timer and runs its command. Does nothing if earlier work in the same batch has
 * cancelled or rescheduled the timer.
 *
 * If the timer belongs to a record from an older version of the store, this function only migrates
 * the record, and the timer fires in the next batch. The two steps are separate because the
 * migration may change the timer, and because the timer must not be lost if the migration fails.
 * The record's other due timers also wait for the next batch, so that all its timers fire in order.
 */
export function fireTimer(runner: CommandRunner, due: TimerId): void {
  const { machine } = runner
  const timer = machine.timersOf(due.key)[due.id]
  if (!isTimer(timer) || timer.at > runner.now()) return
  if (runner.deferredKeys.has(due.key)) return
  if (!machine.isOld(due.key)) return runCommand(runner, due, timer)
  runner.deferredKeys.add(due.key)
  if (!runner.migrate(due.key as string)) postpone(runner, due, timer)
}

/**
 * Deletes the timer or task with this id, and any recorded failure with this id. Returns whether
 * anything was deleted.
 */
export function cancelByOperator(runner: CommandRunner, { id, key }: TimerId): boolean {
  if (runner.machine.form.scopeOf(runner.machine, key)?.timers === undefined) return false
  let existed = false
  runner.changeTimers(key, (timers) => {
    const hadFailed = forgetFailure(timers, id)
    existed = cancelTimer(timers, id) || hadFailed
  })
  return existed
}

function runCommand(runner: CommandRunner, due: TimerId, timer: StoredTimer): void {
  const { id, key = timer.key } = due
  const { refusals, failure, machine } = runner
  const identity = runner.identityOf(due, timer)
  // A stored timer may lack the field `identity`, the timer's UUID. If the timer's command
  // schedules the timer again, the new timer has that field and is therefore larger. Exempt this
  // growth from the quota check, so that a repeating timer keeps firing when the quota is full.
  const allowance = timer.identity === undefined ? footprint({}, 'identity', identity) : 0
  const freed = allowance - runner.changeTimers(key, (timers) => delete timers[id])
  // Copy the timer, so that a command that modifies its arguments does not change the stored timer.
  const call = JSON.parse(JSON.stringify({ ...timer, identity })) as StoredTimer
  let response: string
  try {
    response = runner.invoke('timer', { ...call, key }, freed - (timer.overdraft?.bytes ?? 0))
  } catch (error) {
    if (!isQuorateError(error, 'UNAVAILABLE')) throw error
    return postpone(runner, due, timer)
  }
  const isUnknown = failure === undefined && !Object.hasOwn(machine.program.commands, timer.name)
  if (runner.refusals > refusals || isUnknown) postpone(runner, due, timer)
  else if (isErrorResponse(response)) {
    const failed = { ...timer, at: runner.now(), error: errorText(response) }
    const kept = {
      cause: causeText(runner.outcomes.at(-1)?.thrown),
      work: keptWork({ ...timer, identity }),
    }
    runner.changeTimers(key, (timers) => recordFailure(timers, id, { ...failed, ...kept }))
  }
}

function postpone(runner: CommandRunner, { id, key }: TimerId, timer: StoredTimer): void {
  // Store the timer's UUID (`identity`) so that it stays the same. If it is not stored, it is
  // derived from the due time, and postponing changes the due time.
  const identity = runner.identityOf({ id, key }, timer)
  runner.changeTimers(
    key,
    (timers) => (timers[id] = { ...timer, identity, at: runner.now() + POSTPONE_MS }),
  )
}
