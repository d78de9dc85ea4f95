// Ends the claim that a host of release 0.4.0 has left in the log, because it failed while it ran a
// slow command. The test `upgrade/killed-claim` opens such data.
import { claimOf } from '../program/limits/claims.ts'
import { recordInterruption } from '../program/limits/interruptions.ts'
import { GRACE_MS, keyOf } from '../program/limits/time-limits.ts'
import type { ProgramContext } from '../program/replica/context.ts'

/**
 * Returns the two functions of a background job that ends abandoned claims. `dueInMs` says when the
 * job must run, and `end` ends the claim by recording an interruption.
 *
 * A claim is a log entry that pauses the other commands of a replica group. The host that has
 * logged the claim ends it at once. The other hosts wait for the command's time limit.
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
