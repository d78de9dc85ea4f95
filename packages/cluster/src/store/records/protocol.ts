// Defines the admin requests that directly read and write the records of a store with `perKey`, and
// the responses to those requests. A client sends a request to any host, which passes it on to the
// leaders of the shards. ADR 107 explains the design.
import type { ShardId } from '@quorate/core'
import type { RecordDocument, WriteOutcome } from '@quorate/runtime/internal'

/**
 * The maximum size of one record as JSON, in bytes. It is chosen so that a page of
 * `RECORD_PAGE_BYTES` followed by a record of this size still fits in one network frame.
 */
export const RECORD_BYTES_MAX = 8_000_000
/**
 * The target size of a page of records or a batch of writes. The record that takes the total beyond
 * this size is the last one included.
 */
export const RECORD_PAGE_BYTES = 262_144
export const RECORD_REQUEST_BYTES_MAX = 8_388_608
export const RECORD_WRITES_MAX = 2_000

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
