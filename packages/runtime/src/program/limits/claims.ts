// Claims pause the commands of a group. `Ledger.migrator` stores one as a string: the id of a migrating host, or the JSON
// with which release 0.4.0 announced a slow command. Later releases only wait for the second kind, and end it.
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

/** The slow function that needs the current revision, according to a claim or a notice. */
export function holderOf({
  machine,
  replica,
  slow,
}: ProgramContext): { readonly host: NodeId; readonly name: string } | undefined {
  const claim = claimOf(machine)
  if (claim?.kind === 'command') return { host: claim.host, name: claim.subject.name }
  return machine.ledger && slow.holderOf(replica.group, machine.ledger.revision)
}

/** Call it before proposing anything that changes the revision. */
export function checkNotHeld(context: ProgramContext): void {
  const holder = holderOf(context)
  if (holder === undefined) return
  const message = `${context.name} waits for the slow function "${holder.name}" on host ${holder.host}`
  throw new QuorateError('UNAVAILABLE', message)
}
