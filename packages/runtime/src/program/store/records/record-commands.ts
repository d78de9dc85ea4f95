// Runs a command or migration on one record, within a batch.
import type { CommandKind, CommandRunner } from '../../batches/command-runner.ts'
import { errorText } from '../timers/failed-timers.ts'
import type { Invocation } from '../../calls/messages.ts'
import { isTimer } from '../timers/stored-timers.ts'
import { isStopped, migratedCopy, migrationCodeOf, notMigratedError } from './record-migration.ts'
import * as recordWrites from './record-writes.ts'
import { needsMigration } from './record.ts'
import type { StoredRecord } from './record.ts'

/** The quota sees the migration and the command together, so that a full host can still delete an old record. */
export function runOnRecord(
  runner: CommandRunner,
  kind: CommandKind,
  call: Invocation,
  key: string,
): string {
  const { program, records } = runner.machine
  const stored = records.get(key)
  try {
    if (stored !== undefined && needsMigration(stored, program.version))
      storeMigrated(runner, key, stored)
  } catch (cause) {
    const response = runWithoutState(runner, kind, call, cause)
    recordWrites.deleteRecord(runner, key)
    return response
  }
  const [exists, beforeCreation] = [records.has(key), runner.writes.savepoint()]
  if (exists) recordWrites.completeRecord(runner, key)
  else recordWrites.createRecord(runner, key)
  let isDeleted = false
  const target = { exists, delete: () => void (isDeleted = true) }
  const { response, hasChanged } = runner.run(kind, call, target)
  if (!exists && !hasChanged) runner.writes.rollBack(beforeCreation)
  else if (isDeleted) recordWrites.deleteRecord(runner, key)
  else if (hasChanged) recordWrites.noteRemovedFields(runner, key)
  return response
}

/** Brings a record up to date, or stores why that fails. Returns `false` if there is no space for it. */
export function migrateRecord(runner: CommandRunner, key: string): boolean {
  const { machine, writes, refusals } = runner
  const { program } = machine
  const record = machine.form.recordOf(machine, key)
  if (record === undefined || isStopped(record, program)) return true
  const before = writes.savepoint()
  try {
    if (!needsMigration(record, program.version)) recordWrites.completeRecord(runner, key)
    else if (runner.failure === undefined) storeMigrated(runner, key, record)
    else throw runner.failure
    if (writes.growth > before.growth) runner.reserve()
  } catch (thrown) {
    const failure = runner.abort(thrown, before)
    if (runner.refusals > refusals) return false
    const stoppedCode = runner.failure && migrationCodeOf(program)
    if (recordWrites.noteFailure(runner, key, { error: errorText(failure), stoppedCode }))
      runner.outcomes.push({ kind: 'migration', name: key, failure, thrown })
  }
  return true
}

/** A command that deletes its key without looking at the state needs no migration. Any other fails because of `cause`. */
function runWithoutState(
  runner: CommandRunner,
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
  // The inner proxy makes `refuse` every trap of the outer one.
  const unreadable = new Proxy({}, new Proxy({}, { get: () => refuse }))
  const target = { exists: true, delete: () => void (isDeleted = true) }
  const { response } = runner.run(kind, call, target, unreadable)
  if (hasLooked || !isDeleted) throw error
  return response
}

function storeMigrated(runner: CommandRunner, key: string, record: StoredRecord): void {
  const { program, shard } = runner.machine
  // A migration that schedules a stored timer again only converts it. The timer may have fired before a restore.
  const ofTimer = (id: string): string => {
    const stored = record.timers?.[id]
    return isTimer(stored)
      ? runner.identityOf({ id, key }, stored)
      : runner.randomIdentities.ofTimer(id)
  }
  const where = { key, shard, now: runner.now, identities: { ofTimer } }
  const migrated = runner.guarded(() => migratedCopy(program, record, where))
  runner.writes.putRecord(key, migrated)
  if (migrated.state === undefined) recordWrites.deleteRecord(runner, key)
}
