// A store with `perKey` keeps one record for each key. A document is a record in the JSON format
// that operators use in files, the CLI and the console (ADR 107).
import { QuorateError, encodeUtf8 } from '@quorate/core'
import { isInteger } from '@quorate/core/internal'
import { STATE_DEPTH_MAX, TOO_DEEP, isContainer } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import { KEY_BYTES_MAX, isCallKey } from '../../state/placement.ts'
import { sha256 } from '../tasks/sha256.ts'
import type { StoredTimers } from '../timers/stored-timers.ts'
import { invalidTimer } from './imported-timers.ts'
import type { StoredRecord } from './record.ts'

/**
 * One record in the operators' format. A document that is exported for copying has `timers`, and a
 * document that is read for editing has `etag`. No document has both.
 */
export interface RecordDocument {
  readonly key: string
  /** The store version that `state` conforms to. It defaults to the shard's version. */
  readonly version?: number | undefined
  /**
   * A hash of the record's version and state at the time of reading. Writing the document fails if
   * the version or state has changed since then.
   */
  readonly etag?: string | undefined
  /** Writing `null` deletes the key. */
  readonly state: Container | null
  /** If a write omits `timers`, the key keeps its current timers and tasks. */
  readonly timers?: StoredTimers | undefined
  readonly removed?: StoredRecord['removed']
  /** Why the record could not be migrated. This field is ignored when the document is written. */
  readonly failure?: string | undefined
}

const FIELDS = ['key', 'state', 'version', 'etag', 'timers', 'removed', 'failure']

/**
 * Hashes a record's version and state. Timers and tasks are excluded, because a running task
 * updates its stored lease every few seconds. That would change the hash before anyone could finish
 * an edit.
 */
export function etagOf({ version, state }: StoredRecord): string {
  return sha256(encodeUtf8(JSON.stringify([version, state]))).slice(0, 32)
}

/** Returns a document with an `etag`. Its nested objects are shared with `record`, not copied. */
export function documentForEdit(key: string, record: StoredRecord): RecordDocument {
  const { version, state = null, failure } = record
  return { key, version, etag: etagOf(record), state, failure: failure?.error }
}

/** Returns a document with `timers`. Its nested objects are shared with `record`, not copied. */
export function documentForCopy(key: string, record: StoredRecord): RecordDocument {
  const { version, state = null, timers = {}, removed } = record
  return { key, version, state, timers, removed }
}

/**
 * Validates a document that was parsed from JSON. Replicas do not validate records, so every
 * document must pass this check before it is written.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function checkedDocument(given: unknown): RecordDocument {
  const problem = isContainer(given) ? problemOf(given) : 'a record must be a JSON object'
  if (problem === undefined) return given as RecordDocument
  throw new QuorateError('INVALID_ARGUMENT', problem)
}

function problemOf(document: Container): string | undefined {
  const { key, state, version = 1, etag, timers, removed = [] } = document
  const unknown = Object.keys(document).find((field) => !FIELDS.includes(field))
  if (unknown !== undefined)
    return `a record has no field ${JSON.stringify(unknown.slice(0, 64))}; put your data into "state", as in {"key":"a","state":{"count":1}}`
  if (!isCallKey(key)) return `"key" must be a string of at most ${KEY_BYTES_MAX} bytes`
  if (typeof state !== 'object') return '"state" must be a JSON object or array'
  if (!isInteger(version, 1)) return '"version" must be an integer of at least 1'
  if (etag !== undefined && typeof etag !== 'string') return '"etag" must be a string'
  if (!Array.isArray(removed) || !removed.every(isPathText))
    return '"removed" must be as it was exported, or be left out'
  if (isDeeper(state, STATE_DEPTH_MAX) || isDeeper(timers, STATE_DEPTH_MAX)) return TOO_DEEP
  if (timers === undefined) return undefined
  if (etag !== undefined) return '"etag" does not cover "timers"; leave out one of them'
  if (!isContainer(timers) || Array.isArray(timers)) return '"timers" must be a JSON object'
  const id = invalidTimer(timers)
  if (id === undefined) return undefined
  return `the timer ${JSON.stringify(id.slice(0, 64))} must be as it was exported, or be left out`
}

function isPathText(text: unknown): boolean {
  try {
    const path: unknown = typeof text === 'string' && JSON.parse(text)
    return Array.isArray(path) && path.every((part) => typeof part === 'string')
  } catch {
    return false
  }
}

function isDeeper(value: unknown, levels: number): boolean {
  if (!isContainer(value)) return false
  if (levels === 0) return true
  if (Array.isArray(value)) return value.some((item) => isDeeper(item, levels - 1))
  for (const name in value) if (isDeeper(value[name], levels - 1)) return true
  return false
}
