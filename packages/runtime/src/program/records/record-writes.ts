// The writes of a batch that concern a record as a whole: creating, completing, replacing and deleting it.
import type { Container } from '../../json/values.ts'
import type { BatchWrites } from '../batch-writes.ts'
import { failedTimers } from '../failed-timers.ts'
import type { ProgramMachine } from '../machine.ts'
import { FAILURES_ID } from '../timers.ts'
import { addFields, fieldsToAdd, removedFields } from './default-fields.ts'
import { outlivesRecord } from './record.ts'
import type { MigrationFailure, StoredRecord } from './record.ts'

export class RecordWrites {
  readonly #machine: ProgramMachine
  readonly #writes: BatchWrites

  constructor(machine: ProgramMachine, writes: BatchWrites) {
    this.#machine = machine
    this.#writes = writes
  }

  /** Gives an absent key a copy of `perKey`. */
  create(key: string): void {
    const { program, records } = this.#machine
    const { version, initial: state } = program
    this.#writes.putRecord(key, { version, state, timers: records.get(key)?.timers })
  }

  /** Adds the new fields of `perKey`. */
  complete(key: string, record: StoredRecord): void {
    const fields = fieldsToAdd(record, this.#machine.program.initial)
    if (fields.length > 0)
      this.#writes.change(key, ({ state }) => addFields(state as Container, fields))
  }

  /** Call it after a command has changed a record. */
  noteRemovedFields(key: string): void {
    const { program, records } = this.#machine
    const record = records.get(key) as StoredRecord
    const removed = removedFields(record, program.initial)
    if (removed !== record.removed)
      this.#writes.change(key, (draft) => Object.assign(draft, { removed }))
  }

  /** Returns whether the failure is new. */
  noteFailure(key: string, failure: MigrationFailure): boolean {
    const known = this.#machine.records.get(key)?.failure
    if (JSON.stringify(known) === JSON.stringify(failure)) return false
    this.#writes.change(key, (draft) => Object.assign(draft, { failure }))
    return true
  }

  /** Deletes a key and its timers, but not its tasks. */
  delete(key: string): void {
    const { version, timers = {} } = this.#machine.records.get(key) as StoredRecord
    const tasks = Object.entries(timers).filter(([, timer]) => outlivesRecord(timer))
    const rest = tasks.length === 0 ? undefined : { version, timers: Object.fromEntries(tasks) }
    this.#writes.putRecord(key, rest)
  }

  /** Removes the record of a deleted key once it has neither a task nor a failure to show. */
  dropIfEmpty(key: string): void {
    const record = this.#machine.records.get(key)
    if (record === undefined || record.state !== undefined) return
    const { timers = {} } = record
    for (const id in timers) if (id !== FAILURES_ID && timers[id] !== undefined) return
    if (failedTimers(timers).length === 0) this.#writes.putRecord(key, undefined)
  }
}
