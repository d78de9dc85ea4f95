// A request for one page of a store's keys, and its response, as clients and hosts exchange them.
import { QuorateError } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { isCallKey } from '@quorate/runtime/internal'
import type { CallOptions, KeyPart } from '@quorate/core'
import type { IndexValue } from '../typing/indexes.ts'

/** The maximum number of keys in a page. */
export const PAGE_KEYS_MAX = 1_000
/**
 * The maximum number of keys that `each` queries for one page. That client method runs a query on
 * every key in a range.
 */
export const EACH_KEYS_MAX = 4_096

/** The maximum length of a cursor of an index. That of the longest entry is shorter. */
const CURSOR_LENGTH_MAX = 16_384

export interface KeyRange {
  readonly prefix: string
  readonly after: string | undefined
  readonly limit: number
}

/** A range of an index. It names the fields, so a host with another definition cannot misread it. */
export interface IndexSelector {
  readonly fields: readonly string[]
  readonly where: Readonly<Record<string, IndexValue>>
  readonly range: Readonly<Record<string, Readonly<Record<string, IndexValue>>>>
}

/** The request for one page of `each`. */
export interface EachRange extends KeyRange {
  readonly reverse?: boolean | undefined
  /** Selects and orders the records. `after` is then a cursor of the index. */
  readonly index?: IndexSelector | undefined
  /** Set by the host for an end user, never by a client. */
  readonly guard?: PageGuard | undefined
}

/** Restricts the reading of a page. With a guard, a record that its query refuses is left out. */
export interface PageGuard {
  /** Called before the shards are listed again for the same page. Throws to end the page. */
  beforeRelisting(): void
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

/**
 * Like {@link checkedRange}, for a page of `each`. The result shares no object with the input. A host
 * later checks that the conditions and the cursor fit the index; see `planOf`.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function checkedEachRange(given: Partial<Record<keyof EachRange, unknown>>): EachRange {
  const { prefix, after, limit, reverse = false, index } = given
  if (typeof reverse !== 'boolean')
    throw invalid(`reverse must be true or false, got ${typeof reverse}`)
  if (index === undefined)
    return { ...checkedRange({ prefix, after, limit }, EACH_KEYS_MAX), ...(reverse && { reverse }) }
  if (after !== undefined && !(typeof after === 'string' && after.length <= CURSOR_LENGTH_MAX))
    throw cursorError()
  const { fields, where, range = {} } = Object(index) as Record<keyof IndexSelector, unknown>
  if (!Array.isArray(fields) || fields.some((field) => typeof field !== 'string'))
    throw invalid('an index must be a list of fields')
  // An undefined bound is open. An undefined value in `where` is refused instead, because a missing
  // input would otherwise select all values of its field.
  const isGiven = ([, value]: [string, unknown]): boolean => value !== undefined
  const bounds = entriesOf('range', range)
    .filter(isGiven)
    .map(
      ([field, own]) =>
        [field, scalars('range', entriesOf('a field of range', own).filter(isGiven))] as const,
    )
  const selector = {
    fields: [...(fields as string[])],
    where: scalars('where', entriesOf('where', where)),
    range: Object.fromEntries(bounds),
  }
  return { ...checkedRange({ prefix, limit }, EACH_KEYS_MAX), after, reverse, index: selector }
}

/**
 * Whether a page has another order than that of ascending keys. Such a page has its own requests,
 * which release 0.8.0 refuses. It would ignore further fields in the requests that it knows.
 */
export function isOrdered({ index, reverse }: EachRange): boolean {
  return index !== undefined || reverse === true
}

export function cursorError(): QuorateError {
  return invalid(
    'after must be the unchanged cursor of a loop with the same index and where; omit it to start again',
  )
}

/** Returns the error for calling `keys` or `each` on a store that is not defined with `perKey`. */
export function noKeysError(): QuorateError {
  const message =
    'only a store with perKey can list its keys, or run a query on each; for this store, write a query'
  return new QuorateError('NOT_SUPPORTED', message)
}

function entriesOf(name: string, value: unknown): [string, unknown][] {
  const type = typeOf(value)
  if (type !== 'object') throw invalid(`${name} must be a plain object, got ${type}`)
  return Object.entries(value as object)
}

function scalars(name: string, entries: [string, unknown][]): Record<string, IndexValue> {
  for (const [field, value] of entries) {
    if (typeof value === 'string' || typeof value === 'boolean') continue
    if (value === null || Number.isFinite(value)) continue
    const got = typeof value === 'number' ? value : typeOf(value)
    throw invalid(
      `${JSON.stringify(field.slice(0, 64))} in ${name} must be a string, a finite number, a boolean or null, got ${got}`,
    )
  }
  return Object.fromEntries(entries) as Record<string, IndexValue>
}

function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1).toLowerCase()
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message)
}
