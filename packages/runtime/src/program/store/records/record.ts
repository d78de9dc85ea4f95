// The stored form of a record. A store that is defined with the option `perKey` keeps one record
// for each key (ADR 102).
import type { Container } from '../../../json/values.ts'
import { isTask, isTimer } from '../timers/stored-timers.ts'
import type { StoredTimers, TimersMember } from '../timers/stored-timers.ts'

/** All data of one key. A record is self-contained, so it can be moved to any shard. */
export interface StoredRecord {
  /** The version of the store definition that `state` conforms to. */
  version: number
  /**
   * Absent if the key was deleted. The record is then kept only to hold the key's pending tasks, or
   * its list of failed timers and tasks.
   */
  state?: Container | undefined
  timers?: StoredTimers | undefined
  /**
   * The paths of the default fields that commands or migrations have removed from `state`. The
   * option `perKey` defines the default fields. A removed field is not added again; see
   * `default-fields.ts`.
   */
  removed?: readonly string[] | undefined
  /**
   * Set if the record's migration has failed. The record's timers do not fire while this field is
   * set.
   */
  failure?: MigrationFailure | undefined
}

export interface MigrationFailure {
  readonly error: string
  /**
   * A hash of the migration code (see `migrationCodeOf`). Set only if the migration hit its time
   * limit. Code with this hash does not run on the record again.
   */
  readonly stoppedCode?: string | undefined
}

/** The records of a shard, by key. */
export type StoredRecords = Record<string, StoredRecord | undefined>

/** Whether a record must be migrated before the given version of the store can use it. */
export function needsMigration(record: StoredRecord | undefined, version: number): boolean {
  return record?.state !== undefined && record.version !== version
}

/**
 * Whether an entry of a record's `timers` is kept when the record's key is deleted. Tasks are kept,
 * and so are the timers that run a task's `done` or `failed` command. One command can therefore
 * both start a task, such as sending a last message, and delete its own record.
 */
export function outlivesRecord(timer: TimersMember | undefined): boolean {
  return isTask(timer) || (isTimer(timer) && timer.isOutcome === true)
}
