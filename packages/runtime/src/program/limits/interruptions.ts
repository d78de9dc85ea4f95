// Records interruptions in the replicated state. A slow command or timer is interrupted if its host
// fails while running it.
//
// After one interruption the function runs again, so that a host failure does not lose work such as
// a nightly job. After two interruptions it does not run again, because the function itself may be
// causing the failures.
import type { Change } from '../../json/changes.ts'
import type { ProgramContext } from '../replica/context.ts'
import { lineOf } from '../state/entries.ts'
import { catchUp, proposeLines } from '../batches/proposer.ts'
import { FAILURES_ID, failureLogIn, newFailureLog } from '../store/timers/stored-timers.ts'
import type { StoredTimers } from '../store/timers/stored-timers.ts'

/**
 * The maximum number of stored interruptions. Beyond this number, the oldest is dropped. Host
 * failures are rare, so a dropped interruption belongs to a function that ended long ago.
 */
const INTERRUPTIONS_MAX = 32

export function wasInterruptedTwice(timers: StoredTimers, id: string): boolean {
  const ids = failureLogIn(timers)?.interrupted ?? []
  return ids.indexOf(id) !== ids.lastIndexOf(id)
}

export function interruptionChange(timers: StoredTimers, id: string): Change {
  const log = failureLogIn(timers) ?? newFailureLog({})
  const interrupted = [...(log.interrupted ?? []), id].slice(-INTERRUPTIONS_MAX)
  return ['set', ['timers'], FAILURES_ID, { ...log, interrupted }]
}

/**
 * Writes an interruption to the replicated log. The log entry applies only if the state has not
 * changed since this host read it. The interruption is therefore counted only once, even if several
 * hosts report it.
 */
export async function recordInterruption(
  context: ProgramContext,
  name: string,
  id: string,
): Promise<void> {
  const { machine, host, logFields } = context
  const line = lineOf([JSON.stringify(interruptionChange(machine.timersOf(), id))])
  if (await proposeLines(context, [line], machine.requireLedger().revision, {}))
    host.logger.warn({ ...logFields, command: name }, 'a slow command was interrupted')
  await catchUp(context)
}
