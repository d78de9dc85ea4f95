// The replicated record of slow calls and timers whose host has failed while running them. One failure must not lose a
// nightly job, so the function runs once more. The function may also have caused the failure, so there is no third run.
import type { Change } from '../../json/changes.ts'
import { claimOf } from './claims.ts'
import type { ProgramContext } from '../replica/context.ts'
import { lineOf } from '../state/entries.ts'
import { catchUp, proposeLines } from '../batches/proposer.ts'
import { GRACE_MS, keyOf } from './time-limits.ts'
import { FAILURES_ID, failureLogIn, newFailureLog } from '../store/timers/stored-timers.ts'
import type { StoredTimers } from '../store/timers/stored-timers.ts'

/**
 * The most interruptions that are kept. Each one requires a host failure, so older entries belong to functions that ended
 * long ago.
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

/** Logs an interruption at the current revision, so that it counts once however many hosts have noticed it. */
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

/** Ends the claim of a failed host of release 0.4.0. Such a host sends no notices, so only a timeout can detect its failure. */
export function abandonedClaims(
  context: ProgramContext,
): [dueInMs: () => number, end: () => Promise<void>] {
  const { machine, host } = context
  // Each staged page makes a new ledger, and counts as progress.
  let seen: readonly [ledger: unknown, atMs: number] = [undefined, 0]
  const dueInMs = (): number => {
    const claim = claimOf(machine)
    if (claim?.kind !== 'command') return Infinity
    if (seen[0] !== machine.ledger) seen = [machine.ledger, host.clock.now()]
    return claim.host === host.id ? 0 : seen[1] + claim.limitMs + GRACE_MS - host.clock.now()
  }
  const end = async (): Promise<void> => {
    const claim = claimOf(machine)
    if (claim?.kind !== 'command') return
    const { name, session, seq } = claim.subject
    const id = session === undefined ? keyOf(JSON.stringify(claim.subject)) : `${session}/${seq}`
    await recordInterruption(context, name, id)
  }
  return [dueInMs, end]
}
