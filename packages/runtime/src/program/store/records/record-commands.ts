// Runs a command on one record of a store with `perKey`.
import type { CommandKind, Runner } from '../../state/state-form.ts'
import type { Invocation } from '../../calls/messages.ts'
import { notMigratedError } from './record-migration.ts'
import * as recordWrites from './record-writes.ts'
import { needsMigration } from './record.ts'

/**
 * Runs a command, after migrating its record if necessary. The quota is checked against the
 * combined growth of the migration and the command, not after each of them. A command can therefore
 * delete an unmigrated record even if the migrated record would exceed the quota.
 */
export function runOnRecord(
  runner: Runner,
  kind: CommandKind,
  call: Invocation,
  key: string,
): string {
  const { program, records } = runner.machine
  const stored = records.get(key)
  try {
    if (stored !== undefined && needsMigration(stored, program.version))
      runner.storeMigrated(key, stored)
  } catch (cause) {
    const response = runWithoutState(runner, kind, call, cause)
    recordWrites.deleteRecord(runner, key)
    return response
  }
  const { writes } = runner
  const [before, beforeCreation] = [records.get(key), writes.savepoint()]
  const exists = before?.state !== undefined
  if (exists) recordWrites.completeRecord(runner, key)
  else recordWrites.createRecord(runner, key)
  const stepsBefore = exists ? 0 : writes.savepoint().steps
  let isDeleted = false
  const target = { exists, delete: () => void (isDeleted = true) }
  const { response, hasChanged } = runner.run(kind, call, target)
  if (!exists && !hasChanged) {
    // A rollback would also undo the changes of the records that the command has called.
    if (writes.savepoint().steps > stepsBefore) writes.putRecord(key, before)
    else writes.rollBack(beforeCreation)
  } else if (isDeleted) recordWrites.deleteRecord(runner, key)
  else if (hasChanged) recordWrites.noteRemovedFields(runner, key)
  return response
}

/**
 * Runs a command on a record whose migration has failed with `cause`. The command succeeds only if
 * it deletes the key and never accesses the state.
 */
function runWithoutState(
  runner: Runner,
  kind: CommandKind,
  call: Invocation,
  cause: unknown,
): string {
  const error = notMigratedError(call, runner.machine.program.version, cause)
  let [hasLooked, isDeleted] = [false, false]
  const refuse = (): never => {
    hasLooked = true
    throw error
  }
  // Build a state object that throws on any access. Its proxy handler is itself a proxy, which
  // returns `refuse` for every trap.
  const unreadable = new Proxy({}, new Proxy({}, { get: () => refuse }))
  const target = { exists: true, delete: () => void (isDeleted = true) }
  const { response } = runner.run(kind, call, target, unreadable)
  if (hasLooked || !isDeleted) throw error
  return response
}
