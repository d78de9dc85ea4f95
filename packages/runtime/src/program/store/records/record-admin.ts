// Executes an operator's requests to write or delete whole records. No application code runs, so
// these requests also work on records that cannot be migrated.
//
// The operator sends one document per key. A document holds the record's new content, or asks for
// its deletion. It may also hold an `etag`, the record's hash from when the operator read it.
//
// The writes are part of an ordinary batch of commands. A batch takes effect only if the state has
// not changed since the batch read it, so checking an `etag` and writing the record are atomic.
import type { Clock } from '@quorate/core'
import { addFields } from '../../../json/new-fields.ts'
import { Shapes } from '../../../json/shapes.ts'
import type { Container } from '../../../json/values.ts'
import type { CommandRunner } from '../../batches/command-runner.ts'
import type { ProgramMachine } from '../../state/machine.ts'
import { isTask } from '../timers/stored-timers.ts'
import { fieldsToAdd } from './default-fields.ts'
import { etagOf } from './record-document.ts'
import type { RecordDocument } from './record-document.ts'
import { deleteRecord } from './record-writes.ts'
import { needsMigration } from './record.ts'
import type { StoredRecord } from './record.ts'

/** A request with `resendsRest` ends once its batch changes this many bytes of index entries. */
const ENTRY_BYTES_MAX = 8_388_608
/** Such a request also ends after this time, because commands wait for its batch. */
const WRITE_MS_MAX = 20

/**
 * A request to write documents to one shard. The sender must have validated the documents, and
 * their keys must be distinct. Only the resulting changes are written to the replicated log, never
 * the request.
 */
export interface WriteRequest {
  readonly type: 'write'
  readonly documents: readonly RecordDocument[]
  /** Whether a document without `etag` may replace or delete a record. */
  readonly overwrite: boolean
  /**
   * Whether the sender repeats the documents that get no outcome. Small documents can name large
   * records, so a shard on disk then stops once it has loaded as much as it should hold at a time.
   * A write also stops if it takes long.
   */
  readonly resendsRest?: boolean | undefined
}

/** Why a document was not written. */
interface Refusal {
  readonly code: 'CONFLICT' | 'INVALID_ARGUMENT'
  readonly message: string
}

export type WriteOutcome = 'created' | 'replaced' | 'deleted' | 'unchanged' | Refusal

export interface WriteResult {
  /** One outcome per document, in the order of the request. See also `resendsRest`. */
  readonly outcomes: readonly WriteOutcome[]
  /** The change in the shard's size, in bytes. Only a dry run measures it. */
  readonly growth: number
}

type Plan = readonly [outcome: WriteOutcome, after?: StoredRecord]

/**
 * Writes every document that is valid and does not conflict with the stored record. If these writes
 * would exceed the quota, it throws and writes nothing.
 *
 * @param clock - limits the time of a request with `resendsRest`
 */
export function writeRecords(
  runner: CommandRunner,
  request: WriteRequest,
  clock?: Pick<Clock, 'now'>,
): WriteResult {
  const untilMs = (clock?.now() ?? 0) + WRITE_MS_MAX
  let result: WriteResult = { outcomes: [], growth: 0 }
  runner.atomically(true, () => {
    const write = (key: string, after: StoredRecord | undefined): void =>
      after === undefined ? deleteRecord(runner, key) : runner.writes.putRecord(key, after)
    const isFull = (): boolean =>
      runner.writes.entryBytes > ENTRY_BYTES_MAX || (clock?.now() ?? 0) > untilMs
    result = planWrites(runner.machine, request, write, isFull, runner.importedTasks)
  })
  return result
}

/**
 * Determines the outcome of each document, and calls `write` for each record that changes. Omit
 * `write` for a dry run.
 *
 * @param seenTasks - the tasks that earlier requests of the same batch have written
 */
export function planWrites(
  machine: ProgramMachine,
  { documents, overwrite, resendsRest }: WriteRequest,
  write?: (key: string, after: StoredRecord | undefined) => void,
  isFull?: () => boolean,
  seenTasks: Map<string, string> = new Map(),
): WriteResult {
  const { state, records } = machine
  const [added, removed] = [new Shapes(), new Shapes()]
  let growth = 0
  const outcomeOf = (document: RecordDocument): WriteOutcome => {
    const { key } = document
    const message = mismatchOf(machine, document) ?? sharedTaskOf(machine, document, seenTasks)
    if (message !== undefined) return { code: 'INVALID_ARGUMENT', message }
    const [outcome, after] = planOf(machine, document, overwrite)
    if (typeof outcome !== 'string' || outcome === 'unchanged') return outcome
    if (write !== undefined) write(key, after)
    else growth += added.measure(state, key, after) - removed.measure(state, key, records.get(key))
    return outcome
  }
  const outcomes: WriteOutcome[] = []
  for (const document of documents) {
    outcomes.push(outcomeOf(document))
    if (resendsRest === true && (records.needsPause || isFull?.() === true)) break
  }
  return { outcomes, growth }
}

function planOf(machine: ProgramMachine, document: RecordDocument, overwrite: boolean): Plan {
  const { key, etag, state, version = versionOf(machine) } = document
  const stored = machine.records.get(key)
  if (stored?.state === undefined) {
    if (state === null) return ['unchanged']
    if (etag !== undefined) return conflict('the record was deleted after it was read')
    // A key whose state was deleted may still have tasks. They are stored in `timers`, and must be
    // kept.
    const timers = unlessEmpty({ ...document.timers, ...stored?.timers })
    return ['created', { ...stored, version, state, timers, removed: document.removed }]
  }
  const { timers, removed } = document.timers === undefined ? { ...stored, ...document } : document
  const after =
    state === null
      ? undefined
      : { ...stored, version, state, timers: unlessEmpty(timers), removed, failure: undefined }
  // Check for equal content before checking `etag` and `overwrite`. If a write succeeded but its
  // response was lost, the retry then reports `unchanged` instead of a conflict.
  if (after !== undefined && contentOf(machine, after) === contentOf(machine, stored))
    return ['unchanged']
  if (etag === undefined && !overwrite) return conflict('the key already has a different record')
  if (etag !== undefined && etag !== etagOf(stored))
    return conflict('the record was changed after it was read')
  return after === undefined ? ['deleted'] : ['replaced', after]
}

/** Returns an error message if the document's version or state type does not fit the store. */
function mismatchOf(machine: ProgramMachine, document: RecordDocument): string | undefined {
  const current = versionOf(machine)
  const { key, state, version = current } = document
  const stored = machine.records.get(key)
  if (state === null) return undefined
  if (version > current)
    return `the record has version ${version}, but the store has version ${current}; deploy version ${version} first`
  if (document.version === undefined && needsMigration(stored, current))
    return `the stored record has not been migrated; add "version":${stored?.version} if the new state needs the migration, or "version":${current} if it does not`
  const isArray = Array.isArray(machine.program.initial)
  if (version === machine.program.version && Array.isArray(state) !== isArray)
    return `"state" must be ${isArray ? 'an array' : 'an object'}, like perKey`
  return undefined
}

/**
 * Returns an error message if the document contains a task that another record also has. A shard
 * finds its tasks by their idempotency keys, so no two tasks in a shard can have the same
 * idempotency key.
 */
function sharedTaskOf(
  { tasks }: ProgramMachine,
  { key, timers = {} }: RecordDocument,
  seen: Map<string, string>,
): string | undefined {
  const own = new Set<string>()
  for (const { task } of Object.values(timers).filter(isTask)) {
    const { idempotencyKey } = task
    const owner = seen.get(idempotencyKey) ?? tasks.get(idempotencyKey)?.key ?? key
    if (own.has(idempotencyKey) || owner !== key)
      return 'another key has the same task; leave out "timers" when you copy a record to a new key'
    own.add(idempotencyKey)
    seen.set(idempotencyKey, key)
  }
  return undefined
}

/**
 * Returns the store version that the shard has. A shard that has never been used has version 0. For
 * such a shard, this function returns the version of this host's code, because the first write will
 * give the shard that version.
 */
function versionOf({ version, program }: ProgramMachine): number {
  return version || program.version
}

/**
 * Serializes a record for comparison. A background job adds missing default fields to records. This
 * function fills in those fields first, so its result is the same before and after that job has
 * run.
 */
function contentOf({ program }: ProgramMachine, record: StoredRecord): string {
  const { version, timers = {}, removed = [] } = record
  const fields = version === program.version ? fieldsToAdd(record, program.initial) : []
  const state =
    fields.length === 0 ? record.state : (JSON.parse(JSON.stringify(record.state)) as Container)
  addFields(state as Container, fields)
  return JSON.stringify([version, state, timers, removed])
}

function unlessEmpty(timers: StoredRecord['timers']): StoredRecord['timers'] {
  return Object.keys(timers ?? {}).length === 0 ? undefined : timers
}

function conflict(message: string): Plan {
  return [{ code: 'CONFLICT', message }]
}
