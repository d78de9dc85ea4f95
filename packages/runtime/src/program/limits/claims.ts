// Finds out whether a consensus group must wait for a migration or for a slow function of the
// application.
//
// A claim is a replicated marker that pauses the commands of a group. `Ledger.migrator` stores the
// claim as a string, which is one of:
//
// - The id of a host that is migrating the state.
// - A JSON object that announces a slow command. Only stored data has such a claim. Hosts wait
//   until `stored-formats/command-claims.ts` has ended it.
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { ProgramContext } from '../replica/context.ts'
import type { ProgramMachine } from '../state/machine.ts'

export type StoredClaim =
  | { readonly kind: 'migration'; readonly host: NodeId }
  | {
      readonly kind: 'command'
      readonly host: NodeId
      readonly limitMs: number
      readonly subject: { readonly name: string; readonly session?: string; readonly seq?: number }
    }

export function claimOf({ ledger }: ProgramMachine): StoredClaim | undefined {
  const text = ledger?.migrator
  if (text === undefined) return undefined
  if (!text.startsWith('{')) return { kind: 'migration', host: text }
  return { ...JSON.parse(text), kind: 'command' } as StoredClaim
}

/**
 * Returns the name and host of the slow function that the group is waiting for, if any. A change of
 * the group's state would invalidate that function's work. This host learns of the function from a
 * claim, or from a message sent by the function's host (see `slow-functions.ts`).
 */
export function holderOf({
  machine,
  replica,
  slow,
}: ProgramContext): { readonly host: NodeId; readonly name: string } | undefined {
  const claim = claimOf(machine)
  if (claim?.kind === 'command') return { host: claim.host, name: claim.subject.name }
  return machine.ledger && slow.holderOf(replica.group, machine.ledger.revision)
}

/**
 * Throws `UNAVAILABLE` while the group waits for a slow function. Call this before proposing an
 * entry that changes the state, because that entry would invalidate the slow function's work.
 */
export function checkNotHeld(context: ProgramContext): void {
  const holder = holderOf(context)
  if (holder === undefined) return
  const message = `${context.name} waits for the slow function "${holder.name}" on host ${holder.host}`
  throw new QuorateError('UNAVAILABLE', message)
}
