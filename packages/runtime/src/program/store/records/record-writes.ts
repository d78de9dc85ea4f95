// Functions that change a record as a whole, for example by creating or deleting it. A store with
// the option `perKey` keeps one record for each key. The record holds the key's state, timers and
// tasks. The value of `perKey` is the default state of a key.
import { defined } from '@quorate/core'
import type { Container } from '../../../json/values.ts'
import type { Scope } from '../command-context.ts'
import type { Runner } from '../../state/state-form.ts'
import { failedTimers } from '../timers/failed-timers.ts'
import { FAILURES_ID, newFailureLog } from '../timers/stored-timers.ts'
import { fieldsToAdd, removedFields } from './default-fields.ts'
import { outlivesRecord } from './record.ts'
import type { MigrationFailure, StoredRecord } from './record.ts'
import { addFields } from '../../../json/new-fields.ts'

type Writer = Pick<Runner, 'machine' | 'writes'>

/** Creates the record of an absent key, with a copy of `perKey` as its state. */
export function createRecord({ machine, writes }: Writer, key: string): void {
  const { version, initial: state } = machine.program
  writes.putRecord(key, { version, state, timers: machine.records.get(key)?.timers })
}

/** Adds the default values of the `perKey` fields that are new to this record. */
export function completeRecord(writer: Writer, key: string): void {
  const fields = fieldsToAdd(existing(writer, key), writer.machine.program.initial)
  if (fields.length > 0)
    writer.writes.change(key, ({ state }) => addFields(state as Container, fields))
}

/**
 * Updates `record.removed`, the list of `perKey` fields that have been removed from the record's
 * state. The defaults of these fields are not added again. Call this function after a command has
 * changed the record.
 */
export function noteRemovedFields(writer: Writer, key: string): void {
  const record = existing(writer, key)
  const removed = removedFields(record, writer.machine.program.initial)
  if (removed !== record.removed)
    writer.writes.change(key, (draft) => Object.assign(draft, { removed }))
}

/**
 * Stores a migration failure in the record. Returns `false` if the record already has the same
 * failure.
 */
export function noteFailure(writer: Writer, key: string, failure: MigrationFailure): boolean {
  if (JSON.stringify(existing(writer, key).failure) === JSON.stringify(failure)) return false
  writer.writes.change(key, (draft) => Object.assign(draft, { failure }))
  return true
}

/**
 * Deletes a key's state and timers. The key's tasks are kept, and so are their outcome commands
 * (the `done` or `failed` command that runs after a task). Failed tasks and failed outcome commands
 * are kept too, if an operator can still retry them. The record is removed if nothing is kept.
 */
export function deleteRecord(writer: Writer, key: string): void {
  const { version, timers = {} } = existing(writer, key)
  const tasks = Object.entries(timers).filter(([, timer]) => outlivesRecord(timer))
  const kept = failedTimers(timers).filter(([, { work }]) => work && work.type !== 'timer')
  if (kept.length > 0) tasks.push([FAILURES_ID, newFailureLog(Object.fromEntries(kept))])
  const rest = tasks.length === 0 ? undefined : { version, timers: Object.fromEntries(tasks) }
  writer.writes.putRecord(key, rest)
}

/**
 * Calls `write` to change a record outside a command. Afterwards, the record is removed if its key
 * has been deleted and it holds no timer, task or failure.
 */
export function changeRecord(writer: Writer, key: string, write: (scope: Scope) => void): void {
  const { machine, writes } = writer
  // Recreate a missing record, so that `write` can postpone a timer or store its failure. The
  // record can be missing if its key was deleted and only the timer of an outcome command remained.
  // When that timer fires, the record is removed before the command runs.
  if (machine.records.get(key) === undefined) writes.putRecord(key, { version: machine.version })
  writes.change(key, write)
  const { state, timers = {} } = existing(writer, key)
  if (state !== undefined) return
  for (const id in timers) if (id !== FAILURES_ID && timers[id] !== undefined) return
  if (failedTimers(timers).length === 0) writes.putRecord(key, undefined)
}

function existing({ machine }: Writer, key: string): StoredRecord {
  return defined(machine.records.get(key), 'a record that is written exists')
}
