// Switches a group whose log holds commands (see `replay.ts`) to effects: one host runs each command,
// and logs only the resulting changes and response. Release 0.2.0 wrote such logs, and so did
// `commandMachine` up to release 0.8.0. The tests `upgrade/custom-stores` and
// `upgrade/replayed-group` need this file.
import type { SnapshotPolicy } from '../api/host.ts'
import { newFields } from '../json/new-fields.ts'
import { catchUp, declare } from '../program/batches/proposer.ts'
import type { ProgramContext } from '../program/replica/context.ts'
import type { ProgramMachine } from '../program/state/machine.ts'

/** Whether {@link upgradeStep} has work left. */
export function needsUpgrade({ ledger, version, replayedUntil }: ProgramMachine): boolean {
  return ledger === undefined ? version > 0 : replayedUntil !== undefined
}

/**
 * Performs the next step of the upgrade. The first step switches the group to effects. In the
 * second step, each replica takes a snapshot in order to remove the replayed commands from its log.
 */
export async function upgradeStep(context: ProgramContext): Promise<void> {
  const { machine, replica } = context
  const { replayedUntil } = machine
  if (machine.ledger !== undefined) {
    if (replayedUntil === undefined || (await replica.takeSnapshot()) < replayedUntil) return
    machine.replayedUntil = undefined
    // The state may lack fields that the application's initial state (`initial`) has. Release 0.2.0
    // did not record `initial`, so it is unknown whether such a field is new or was deleted by a
    // command. Report the missing fields instead of adding them.
    const fields = newFields(machine.state, machine.ledger?.initial).map(([path, key]) =>
      [...path, key].join('.'),
    )
    if (fields.length > 0)
      context.host.logger.error(
        { ...context.logFields, fields: fields.slice(0, 10) },
        'a state of release 0.2.0 lacks fields of initial: unless commands have deleted them, add them by a command',
      )
  } else {
    await catchUp(context)
    if (needsUpgrade(machine) && machine.ledger === undefined) await declare(context)
  }
}

/**
 * Returns a snapshot policy that keeps no log entries from before the switch to effects. If such
 * entries were kept, a new replica would replay them, possibly with different code and different
 * results.
 */
export function snapshotPolicyOf(
  machine: ProgramMachine,
  given: SnapshotPolicy = {},
): SnapshotPolicy {
  return {
    ...given,
    get keepEntries() {
      return machine.replayedUntil === undefined ? given.keepEntries : 0
    },
  }
}
