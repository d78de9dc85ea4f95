// The operator's requests about the stored records of a store with `perKey`, and their responses (ADR 107). They pass from a
// client to any host, and from there to the leaders of the shards.
import { QuorateError } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import type { RecordDocument, WriteOutcome } from '@quorate/runtime/internal'

/** The maximum size of one record's JSON. Such a record still fits a frame when it follows a full page. */
export const RECORD_BYTES_MAX = 8_000_000
/** A page or a write ends with the record that exceeds this size. */
export const RECORD_PAGE_BYTES = 262_144
export const RECORD_REQUEST_BYTES_MAX = 8_388_608
export const RECORD_WRITES_MAX = 2_000

export type RecordRequest =
  | { readonly op: 'get'; readonly key: string }
  /** Reads a page of one shard, in the order of the keys. */
  | {
      readonly op: 'scan'
      readonly shard: ShardId
      readonly prefix: string
      readonly after?: string | undefined
      readonly forEdit: boolean
      /** The version of the routes when the export began. Absent while the store has never been resharded. */
      readonly routing?: number | undefined
    }
  /** `plan` is the dry run of `write`. */
  | {
      readonly op: 'plan' | 'write'
      readonly documents: readonly RecordDocument[]
      readonly overwrite: boolean
    }
  /** Fails with `NO_SPACE` unless the quota allows each shard to grow by its number of bytes. */
  | { readonly op: 'fit'; readonly growths: readonly number[] }

export interface RecordPage {
  readonly documents: readonly RecordDocument[]
  /** The keys whose records exceed {@link RECORD_BYTES_MAX}, and are left out. */
  readonly oversized: readonly string[]
  /** The `after` of the next page. */
  readonly next?: string | undefined
}

interface RecordWrites {
  /** In the order of the documents. */
  readonly outcomes: readonly WriteOutcome[]
  readonly growths: readonly (readonly [ShardId, bytes: number])[]
  /** How many states have fields, but none of `perKey`, as in an export of another store. Absent in release 0.5.0. */
  readonly unrelated?: number
}

export interface RecordResponses {
  readonly get: { readonly document?: RecordDocument | undefined }
  readonly scan: RecordPage
  readonly plan: RecordWrites
  readonly write: RecordWrites
  readonly fit: object
}

/** Runs a request on one store. A write that may have run is not sent again, and fails with `OUTCOME_UNKNOWN`. */
export type RecordAdmin = <Request extends RecordRequest>(
  request: Request,
  timeoutMs: number,
) => Promise<RecordResponses[Request['op']]>

export function recordsNotSupported(): QuorateError {
  const message = 'a host of release 0.4.0 or earlier cannot access records: upgrade all hosts'
  return new QuorateError('NOT_SUPPORTED', message)
}
