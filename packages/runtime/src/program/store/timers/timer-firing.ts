// What a batch does with a timer that is due, or that an operator cancels.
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
 * A timer has no caller who could retry it. It is postponed by this long if space is short, or if this host lacks its
 * command.
 */
const POSTPONE_MS = 5_000

/**
 * Deletes a timer and runs its command, unless the batch has cancelled or postponed it.
 *
 * An old record is only migrated, and its timer stays due for the next batch. The migration may change the timer, and a
 * migration that fails or is stopped must not use it up. The record's later timers wait too, which keeps their order.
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

/** Deletes a timer or its failure, and returns whether there was one. */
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
  // A repeating timer stored by release 0.3.0 grows when it gets an identity. Allow that growth, so that it keeps firing on a
  // full host.
  const allowance = timer.identity === undefined ? footprint({}, 'identity', identity) : 0
  const freed = allowance - runner.changeTimers(key, (timers) => delete timers[id])
  // Copy the timer, because the command may change its arguments, which are part of the applied state.
  const call = JSON.parse(JSON.stringify({ ...timer, identity })) as StoredTimer
  const response = runner.invoke('timer', { ...call, key }, freed - (timer.overdraft?.bytes ?? 0))
  const isUnknown = failure === undefined && !Object.hasOwn(machine.program.commands, timer.name)
  if (runner.refusals > refusals || isUnknown) postpone(runner, due, timer)
  else if (isErrorResponse(response)) {
    const failed = { ...timer, at: runner.now(), error: errorText(response) }
    const kept = runner.keepsWork && {
      cause: causeText(runner.outcomes.at(-1)?.thrown),
      work: keptWork({ ...timer, identity }),
    }
    runner.changeTimers(key, (timers) => recordFailure(timers, id, { ...failed, ...kept }))
  }
}

function postpone(runner: CommandRunner, { id, key }: TimerId, timer: StoredTimer): void {
  // Store the identity now. An identity that is not yet stored is derived from the due time, which is about to change.
  const identity = runner.identityOf({ id, key }, timer)
  runner.changeTimers(
    key,
    (timers) => (timers[id] = { ...timer, identity, at: runner.now() + POSTPONE_MS }),
  )
}
