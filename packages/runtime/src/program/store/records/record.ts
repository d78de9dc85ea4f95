// The stored form of one key of a store with `perKey` (ADR 102).
import type { Container } from '../../../json/values.ts'
import { isTask, isTimer } from '../timers/stored-timers.ts'
import type { StoredTimers, TimersMember } from '../timers/stored-timers.ts'

/** All data of one key. A record is self-contained, so it can be moved to any shard. */
export interface StoredRecord {
  /** The version of the store definition that `state` conforms to. */
  version: number
  /** Absent if the key was deleted. The record then remains only for its tasks or failures. */
  state?: Container | undefined
  timers?: StoredTimers | undefined
  /**
   * The paths of the `perKey` fields that commands or migrations have removed from `state`; see
   * `default-fields.ts`.
   */
  removed?: readonly string[] | undefined
  /** Set if the record's migration has failed. Its timers do not fire while this is set. */
  failure?: MigrationFailure | undefined
}

export interface MigrationFailure {
  readonly error: string
  /**
   * Set if the migration hit its time limit. It is a hash of the migration code (see
   * `migrationCodeOf`), so that the same code does not run on this record again.
   */
  readonly stoppedCode?: string | undefined
}

/** The records of a shard, by key. */
export type StoredRecords = Record<string, StoredRecord | undefined>

/** Whether a record must be migrated before the store's code of `version` can use it. */
export function needsMigration(record: StoredRecord | undefined, version: number): boolean {
  return record?.state !== undefined && record.version !== version
}

/**
 * Whether an entry of `timers` is kept when its key is deleted. Tasks and their outcome commands
 * (`done` and `failed`) are kept, so that one command can start a task, such as sending a last
 * message, and also delete its record.
 */
export function outlivesRecord(timer: TimersMember | undefined): boolean {
  return isTask(timer) || (isTimer(timer) && timer.isOutcome === true)
}
