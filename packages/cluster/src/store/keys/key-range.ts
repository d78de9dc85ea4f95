// A request for one page of a store's keys, and its response, as clients and hosts exchange them.
import { QuorateError, checkInteger } from '@quorate/core'
import { isCallKey } from '../form-protocol.ts'

/** Most keys in a page. */
export const PAGE_KEYS_MAX = 1_000

export interface KeyRange {
  readonly prefix: string
  readonly after: string | undefined
  readonly limit: number
}

export interface ListedKeys {
  readonly keys: string[]
  /** The last key, if more follow. */
  readonly next?: string
}

/** @throws QuorateError `INVALID_ARGUMENT` */
export function checkedRange({
  prefix = '',
  after,
  limit = 100,
}: Partial<Record<keyof KeyRange, unknown>>): KeyRange {
  if (!isCallKey(prefix) || (after !== undefined && !isCallKey(after)))
    throw new QuorateError(
      'INVALID_ARGUMENT',
      'prefix and after must be strings of at most 1024 bytes',
    )
  return {
    prefix,
    after,
    limit: checkInteger('limit', limit as number, 1, PAGE_KEYS_MAX, 'INVALID_ARGUMENT'),
  }
}

/** The error of a listing in a store with `initial`. */
export function noKeysError(): QuorateError {
  const message = 'only a store with perKey can list its keys; for this store, write a query'
  return new QuorateError('NOT_SUPPORTED', message)
}
