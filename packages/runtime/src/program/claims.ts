// The claim of a slow command or timer. It pauses the other commands of the group, so that the revision is still the same
// when the function ends. It also records durably that the function has started.
//
// It is logged as the claim of a migration, with JSON in place of the host's id. Replicas of release 0.3.0 thus apply it, and
// write the same snapshots. Any batch ends it.
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { ProgramContext } from './context.ts'
import type { ProgramMachine } from './machine.ts'
import type { CallRequest, MigrateRequest } from './messages.ts'

/** Identifies a call, a timer or a record's migration. It must fit into an entry, so it has no arguments, and only a hash of the timer's id. */
export type Subject =
  | Omit<CallRequest, 'args'>
  | {
      readonly type: 'timer'
      readonly name: string
      readonly at: number
      readonly idHash: string
      readonly key?: string | undefined
    }
  | (MigrateRequest & { readonly name: string })

export interface SlowClaim {
  readonly host: NodeId
  readonly limitMs: number
  readonly subject: Subject
}

/** The current claim, unless there is none or it belongs to a migration. */
export function slowClaimOf({ ledger }: ProgramMachine): SlowClaim | undefined {
  const text = ledger?.migrator
  return text?.startsWith('{') === true ? (JSON.parse(text) as SlowClaim) : undefined
}

/** Call it before proposing anything that changes the revision. */
export function checkNoSlowClaim({ machine, name }: ProgramContext): void {
  const claim = slowClaimOf(machine)
  if (claim === undefined) return
  const message = `${name} waits for the slow command "${claim.subject.name}" on host ${claim.host}`
  throw new QuorateError('UNAVAILABLE', message)
}
