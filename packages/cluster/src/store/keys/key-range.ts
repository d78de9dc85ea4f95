// A request for one page of a store's keys, and its response, as clients and hosts exchange them.
import { QuorateError } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { isCallKey } from '@quorate/runtime/internal'
import type { CallOptions, KeyPart } from '@quorate/core'

/** The maximum number of keys in a page. */
export const PAGE_KEYS_MAX = 1_000
/** The maximum number of keys that a page of `each` covers. */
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
  /** Lists only later keys. Pass `next` of the previous page. */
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
  /** The keys, in the order of `<` on strings. A tuple is listed as the string that it is stored as. */
  readonly keys: string[]
  /** The `after` of the next page; absent on the last page. */
  readonly next?: string | undefined
}

/** @throws QuorateError `INVALID_ARGUMENT` */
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

/** The error of a listing in a store with `initial`. */
export function noKeysError(): QuorateError {
  const message =
    'only a store with perKey can list its keys, or run a query on each; for this store, write a query'
  return new QuorateError('NOT_SUPPORTED', message)
}
