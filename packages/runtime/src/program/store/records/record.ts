// The stored form of one key of a store with `perKey` (ADR 102).
import type { Container } from '../../../json/values.ts'
import { isTask, isTimer } from '../timers/stored-timers.ts'
import type { StoredTimers, TimersMember } from '../timers/stored-timers.ts'

/** Everything that belongs to a key. It refers to nothing outside itself, so it is valid in any shard. */
export interface StoredRecord {
  /** The version of the program that `state` belongs to. */
  version: number
  /** Absent if the key was deleted, and only its tasks are left. */
  state?: Container | undefined
  timers?: StoredTimers | undefined
  /** The fields of `perKey` that functions have removed; see `default-fields.ts`. */
  removed?: readonly string[] | undefined
  /** Why the record could not be migrated. Its timers wait meanwhile. */
  failure?: MigrationFailure | undefined
}

export interface MigrationFailure {
  readonly error: string
  /** Identifies migration functions that were stopped at their time limit, and must not run on this record again. */
  readonly stoppedCode?: string | undefined
}

/** The state of a shard of a store with `perKey`. */
export type StoredRecords = Record<string, StoredRecord | undefined>

/** Whether a record must be migrated before functions of `version` can use it. */
export function needsMigration(record: StoredRecord | undefined, version: number): boolean {
  return record?.state !== undefined && record.version !== version
}

/** A started task stays when its key is deleted, so that a command can send a last message and delete its record. */
export function outlivesRecord(timer: TimersMember | undefined): boolean {
  return isTask(timer) || (isTimer(timer) && timer.isOutcome === true)
}
