// A request for one page of a store's keys, and its response, as clients and hosts exchange them.
import { QuorateError } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { isCallKey } from '@quorate/runtime/internal'
import type { CallOptions, KeyPart } from '@quorate/core'

/** The maximum number of keys in a page. */
export const PAGE_KEYS_MAX = 1_000
/**
 * The maximum number of keys that `each` queries for one page. That client method runs a query on
 * every key in a range.
 */
export const EACH_KEYS_MAX = 4_096

export interface KeyRange {
  readonly prefix: string
  readonly after: string | undefined
  readonly limit: number
}

/** Options of {@link PerKeyClient.keys}. */
export interface StoreKeysOptions extends CallOptions {
  /** Lists only the keys that begin with this string, or the tuples that begin with these parts. */
  readonly prefix?: string | readonly KeyPart[] | undefined
  /** Lists only the keys that sort after this key. Pass the `next` value of the previous page. */
  readonly after?: string | undefined
  /**
   * The page size, at most 1,000.
   *
   * @defaultValue `100`
   */
  readonly limit?: number | undefined
}

/** A result of {@link PerKeyClient.keys}. */
export interface StoreKeysPage {
  /**
   * The keys, sorted as JavaScript compares strings. A tuple key is listed in its encoded form, as
   * one string.
   */
  readonly keys: string[]
  /** The value to pass as `after` to get the next page. It is absent on the last page. */
  readonly next?: string | undefined
}

/**
 * Validates a key range and fills in its defaults.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function checkedRange(
  { prefix = '', after, limit = 100 }: Partial<Record<keyof KeyRange, unknown>>,
  limitMax: number = PAGE_KEYS_MAX,
): KeyRange {
  if (!isCallKey(prefix) || (after !== undefined && !isCallKey(after)))
    throw new QuorateError(
      'INVALID_ARGUMENT',
      'prefix and after must be strings of at most 1024 bytes',
    )
  return {
    prefix,
    after,
    limit: checkInteger('limit', limit as number, 1, limitMax, 'INVALID_ARGUMENT'),
  }
}

/** Returns the error for calling `keys` or `each` on a store that is not defined with `perKey`. */
export function noKeysError(): QuorateError {
  const message =
    'only a store with perKey can list its keys, or run a query on each; for this store, write a query'
  return new QuorateError('NOT_SUPPORTED', message)
}
