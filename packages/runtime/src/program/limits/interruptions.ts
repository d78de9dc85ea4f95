// Records interruptions in the replicated state. A slow command or timer is interrupted if its host
// fails while running it.
//
// After one interruption the function runs again, so that a host failure does not lose work such as
// a nightly job. After two interruptions it does not run again, because the function itself may be
// causing the failures.
import type { Change } from '../../json/changes.ts'
import { claimOf } from './claims.ts'
import type { ProgramContext } from '../replica/context.ts'
import { lineOf } from '../state/entries.ts'
import { catchUp, proposeLines } from '../batches/proposer.ts'
import { GRACE_MS, keyOf } from './time-limits.ts'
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

/**
 * Returns the two functions of a background job that ends abandoned claims. `dueInMs` says when the
 * job must run, and `end` ends the claim by recording an interruption.
 *
 * A claim is a log entry that pauses the other commands of a replica group. A host of release 0.4.0
 * logs a claim before it runs a slow command. If that host fails, its claim is abandoned. Release
 * 0.4.0 does not report that a command is still running, so the other hosts can detect the failure
 * only with a timeout.
 */
export function abandonedClaims(
  context: ProgramContext,
): [dueInMs: () => number, end: () => Promise<void>] {
  const { machine, host } = context
  // The latest value of `machine.ledger` (the state's replicated metadata), and when it first
  // appeared. The timeout counts from that time. The claiming host may need several log entries for
  // the command's changes. Each of these entries replaces the ledger, and so restarts the timeout.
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
