// Defines the admin requests that directly read and write the records of a store with `perKey`, and
// the responses to those requests. A client sends a request to any host, which passes it on to the
// leaders of the shards. ADR 107 explains the design.
import { encodeUtf8 } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import type { RecordDocument, WriteOutcome } from '@quorate/runtime/internal'

/** The maximum size of one record as JSON, in bytes. A request or page with such a record still fits in one network frame. */
export const RECORD_BYTES_MAX = 8_000_000
export const RECORD_REQUEST_BYTES_MAX = 8_388_608
export const RECORD_WRITES_MAX = 2_000

/** Whether the JSON of a record exceeds {@link RECORD_BYTES_MAX}. */
export function isOversized(json: string): boolean {
  return 3 * json.length > RECORD_BYTES_MAX && encodeUtf8(json).length > RECORD_BYTES_MAX
}

/** The JSON of a `plan` or `write` request, from the JSON of its documents. */
export function writeRequestOf(
  head: Omit<Extract<RecordRequest, { readonly documents: unknown }>, 'documents'>,
  documents: readonly string[],
): string {
  return `${JSON.stringify(head).slice(0, -1)},"documents":[${documents.join()}]}`
}

export type RecordRequest =
  | { readonly op: 'get'; readonly key: string }
  /** Reads one page of a shard's records, in key order. Exports use this request. */
  | {
      readonly op: 'scan'
      readonly shard: ShardId
      readonly prefix: string
      readonly after?: string | undefined
      readonly forEdit: boolean
      /**
       * The routing version at the start of the export. Each step of a reshard increases this
       * version and changes the list of shards. `shard` is an index into the list as it was at this
       * version. The field is absent if the store had never been resharded.
       */
      readonly routing?: number | undefined
    }
  /** `write` stores the documents. `plan` is a dry run that only reports what `write` would do. */
  | {
      readonly op: 'plan' | 'write'
      readonly documents: readonly RecordDocument[]
      readonly overwrite: boolean
      /** Set if the write belongs to a restore, which has closed the records. */
      readonly pass?: number | undefined
    }
  /** Fails with `NO_SPACE` unless the quota allows each shard `n` to grow by `growths[n]` bytes. */
  | { readonly op: 'fit'; readonly growths: readonly number[] }

export interface RecordPage {
  readonly documents: readonly RecordDocument[]
  /**
   * The keys whose records are left out of `documents` because they exceed
   * {@link RECORD_BYTES_MAX}.
   */
  readonly oversized: readonly string[]
  /** The value to pass as `after` to get the next page. It is absent on the last page. */
  readonly next?: string | undefined
  /** The number of records in the shard, if the scan selects all of them and the host reports it. */
  readonly total?: number | undefined
}

interface RecordWrites {
  /** The outcome of each write, in the order of the request's `documents`. */
  readonly outcomes: readonly WriteOutcome[]
  readonly growths: readonly (readonly [ShardId, bytes: number])[]
  /**
   * The number of documents whose state has fields, but none of the fields of the store's initial
   * record. Such documents were probably exported from another store.
   */
  readonly unrelated: number
  /** Whether the host applied commands while it handled the request. Hosts of 0.8.0 omit it. */
  readonly isBusy?: boolean
}

export interface RecordResponses {
  readonly get: { readonly document?: RecordDocument | undefined }
  readonly scan: RecordPage
  readonly plan: RecordWrites
  readonly write: RecordWrites
  readonly fit: object
}

/**
 * Runs a record request on one store. If it is unknown whether a write has taken effect, the write
 * is not retried, and fails with `OUTCOME_UNKNOWN`.
 */
export type RecordAdmin = <Request extends RecordRequest>(
  request: Request,
  timeoutMs: number,
) => Promise<RecordResponses[Request['op']]>

/** Like {@link RecordAdmin}, with the JSON of the request and of the response. */
export type RecordAdminInJson = (
  op: RecordRequest['op'],
  request: Uint8Array,
  timeoutMs: number,
) => Promise<Uint8Array>

/** The {@link RecordAdmin} of a host, which can pass on a shard's page without parsing it. */
export interface HostRecordAdmin extends RecordAdmin {
  json(request: RecordRequest, timeoutMs: number): Promise<Uint8Array>
}
