// Validates a remote client's admin request to read or write records, and describes the request for
// the permission check and the audit log.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import { isInteger } from '@quorate/core/internal'
import { checkedDocument } from '@quorate/runtime/internal'
import { isRestoreChange } from '../../protocol/restore-state.ts'
import type { RestoreChange, RestoreScope } from '../../protocol/restore-state.ts'
import { checkSize } from '../remote/protocol.ts'
import { checkedKey } from './checked-key.ts'
import { RECORD_REQUEST_BYTES_MAX, RECORD_WRITES_MAX } from './protocol.ts'
import type { RecordRequest } from './protocol.ts'

const RESTORES_BYTES_MAX = 65_536

/** An operator's direct access to the records of a custom store, as passed to `allowRecords`. */
export interface StoreRecordAction {
  /**
   * The kind of access. Deleting a record counts as a write, and the dry run of an import counts as
   * a read.
   */
  readonly operation: 'read-records' | 'write-records'
  /** The name of the store. */
  readonly store: string
  /**
   * The keys that the request reads or writes. The list is empty for an export, because an export
   * selects its keys by `prefix`.
   */
  readonly keys: readonly string[]
  /** The key prefix of an export, or of the records that a restore closes; empty for the whole store. */
  readonly prefix?: string | undefined
}

/** Reads or changes the restore state of the cluster, for a restore of records. */
interface RestoresRequest {
  readonly op: 'restores'
  readonly change: RestoreChange | undefined
}

/**
 * @throws QuorateError `INVALID_ARGUMENT` if the request is invalid, or `LIMIT_EXCEEDED` if it is
 *   too large
 */
export function parseRecordRequest(bytes: Uint8Array): RecordRequest {
  checkSize(bytes.length, RECORD_REQUEST_BYTES_MAX)
  const fields = parse(bytes)
  const { op, key, shard, prefix, after, forEdit, documents, overwrite, growths, routing } = fields
  if (op === 'get') return { op, key: checkedKey(key) }
  if (op === 'scan' && isInteger(shard, 0)) {
    const from = after === undefined ? undefined : checkedKey(after)
    return {
      op,
      shard,
      prefix: checkedKey(prefix),
      after: from,
      forEdit: forEdit === true,
      routing: isInteger(routing, 0) ? routing : undefined,
    }
  }
  if (op === 'fit' && Array.isArray(growths) && growths.every(Number.isSafeInteger))
    return { op, growths: growths as number[] }
  if ((op !== 'plan' && op !== 'write') || !Array.isArray(documents))
    throw invalid("the request about records is not valid: use the CLI of the host's release")
  if (documents.length > RECORD_WRITES_MAX)
    throw invalid(`a request must have at most ${RECORD_WRITES_MAX} records`)
  const checked = documents.map(checkedDocument)
  if (new Set(checked.map((document) => document.key)).size < checked.length)
    throw invalid('the records of a request must have distinct keys')
  const pass = isInteger(fields['pass'], 0) ? fields['pass'] : undefined
  return { op, documents: checked, overwrite: overwrite === true, pass }
}

/** Like {@link parseRecordRequest}, but also accepts the requests by which a restore closes records. */
export function parseRecordOrRestore(bytes: Uint8Array): RecordRequest | RestoresRequest {
  // Only a short request is parsed twice.
  const { op, change } = bytes.length > RESTORES_BYTES_MAX ? {} : parse(bytes)
  const isValid = op === 'restores' && (change === undefined || isRestoreChange(change))
  return isValid ? { op, change } : parseRecordRequest(bytes)
}

/** Closing records, or opening them, counts as a write to each of their stores. */
export function restoreActionsOf(store: string, { change }: RestoresRequest): StoreRecordAction[] {
  if (change === undefined) return [{ operation: 'read-records', store, keys: [] }]
  const scopes = [change.from.restore, change.to.restore].flatMap((scope) => scope ?? [])
  const isOfStores = ({ sections }: RestoreScope): boolean =>
    sections.length > 0 && sections.every((name) => name.startsWith('store-'))
  if (scopes.length === 0 || !scopes.every(isOfStores))
    throw invalid('a restore of other data than records is unfinished: repeat or abandon it first')
  return scopes.flatMap(({ sections, prefix }) =>
    sections.map((name) => ({
      operation: 'write-records',
      store: name.slice('store-'.length),
      keys: [],
      prefix,
    })),
  )
}

export function recordActionOf(store: string, request: RecordRequest): StoreRecordAction {
  const operation = request.op === 'write' ? 'write-records' : 'read-records'
  if (request.op === 'scan') return { operation, store, keys: [], prefix: request.prefix }
  if (request.op === 'fit') return { operation, store, keys: [] }
  const named = request.op === 'get' ? [request] : request.documents
  return { operation, store, keys: named.map(({ key }) => key) }
}

function parse(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(decodeUtf8(bytes))) as Record<string, unknown>
  } catch {
    throw invalid('a request about records must be a JSON object')
  }
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message)
}
