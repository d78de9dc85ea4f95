// The stored form of one key of a store with `perKey` (ADR 102), and the check of a request's key.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import type { Container } from '../../json/values.ts'
import type { StoredTimer, StoredTimers } from '../timers.ts'

const KEY_BYTES_MAX = 1_024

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

/** The place of a group among the shards of its store. */
export interface Placement {
  readonly shard: number
  shardOf(key: string): number
}

/** Whether a record must be migrated before functions of `version` can use it. */
export function needsMigration(record: StoredRecord | undefined, version: number): boolean {
  return record?.state !== undefined && record.version !== version
}

/** A started task stays when its key is deleted, so that a command can send a last message and delete its record. */
export function outlivesRecord(timer: StoredTimer | undefined): boolean {
  return timer !== undefined && ('task' in timer || timer.isOutcome === true)
}

/** Throws unless this shard may serve `key`. A key in the wrong shard would get a second record. */
export function checkKey(key: unknown, isPerKey: boolean, placement: Placement): void {
  if (typeof key !== 'string') {
    const message = `the call must have a string as its key, got ${typeof key}; call it through client.key(key)`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  const mayBeLong = isPerKey && key.length * 3 > KEY_BYTES_MAX
  if (mayBeLong && encodeUtf8(key.slice(0, KEY_BYTES_MAX + 1)).length > KEY_BYTES_MAX) {
    const message = `a key must have at most ${KEY_BYTES_MAX} bytes; use a shorter id or a hash`
    throw new QuorateError('LIMIT_EXCEEDED', message)
  }
  const shard = placement.shardOf(key)
  if (shard === placement.shard) return
  const message = `the key belongs to shard ${shard}, but was sent to shard ${placement.shard}; give the client the partitioner of the hosts`
  throw new QuorateError('INVALID_ARGUMENT', message)
}
