// The caller's side of `each`: its options and types, and the iteration over the pages of results.
import { abortError } from '@quorate/core'
import type { CallOptions, KeyPart } from '@quorate/core'
import { parsedValueOf } from '@quorate/runtime/internal'
import { EACH_KEYS_MAX } from './key-range.ts'
import type { KeyRange } from './key-range.ts'

/** The first page is small, so that a loop that ends early has run the query on few records. */
const FIRST_PAGE_KEYS = 128

/** Options of {@link EachClient.each}. `timeoutMs` limits each page, and `signal` the whole iteration. */
export interface EachOptions extends CallOptions {
  /** Reads only the keys that begin with this string, or the tuples that begin with these parts. */
  readonly prefix?: string | readonly KeyPart[] | undefined
  /** Reads only later keys. To resume, pass the last key that you have handled, or {@link EachResults.cursor}. */
  readonly after?: string | readonly KeyPart[] | undefined
}

/**
 * The keys and results of a query, in the order of `keys()`. A tuple is the string that it is stored as.
 *
 * @typeParam Result - what the query returns for a record that it does not leave out
 */
export interface EachResults<Result> extends AsyncIterableIterator<[key: string, result: Result]> {
  /** The `after` that resumes this iteration, on any client and at any later time. It also passes records that were left out. */
  readonly cursor: string | undefined
}

/**
 * Queries that run on many records.
 *
 * @typeParam Queries - the queries of the store, by name
 */
export type EachQueries<Queries> = {
  readonly [Name in keyof Queries]: Queries[Name] extends (
    state: never,
    ...args: infer Args
  ) => infer Result
    ? (...args: Args) => EachResults<Exclude<Result, undefined>>
    : never
}

/**
 * What the clients of a store with `perKey` have besides `PerKeyClient`.
 *
 * @typeParam Queries - the queries of the store, by name
 */
export interface EachClient<Queries> {
  /**
   * Returns queries that run on every record of a prefix, and yield keys and results in key order.
   *
   * A record is left out if the query returns `undefined`. The results are not a snapshot: each record is read at its own
   * moment, and one that is created or deleted meanwhile may be missing. Every other record is read once, also during a
   * failover or reshard.
   *
   * If the query throws or exceeds `functionTimeoutMs`, the loop gets the earlier results, and then that error, with the
   * record's key as `error.key`. To skip the record, pass that key as `after`.
   * A remote client needs the permission of `keys()`, and of the query for each key. End users may not call it.
   *
   * @throws `ABORTED` from the loop if `signal` is aborted.
   * @throws `NOT_SUPPORTED` from the loop if it reaches a host of release 0.6.0 or earlier.
   *
   * @example
   * ```ts
   * import type { EachClient } from '@quorate/cluster'
   *
   * declare const tenants: EachClient<{ usage(state: object): number }>
   *
   * let total = 0
   * for await (const [, used] of tenants.each({ prefix: 'eu/' }).usage()) total += used
   * ```
   */
  each(options?: EachOptions): EachQueries<Queries>
}

/** One page, as hosts send it in JSON. It may have no keys, although more pages follow. */
export interface EachPage {
  readonly keys: readonly string[]
  /** The result for each of the keys. */
  readonly values: readonly unknown[]
  /** The number of keys that the page covers, including those left out. */
  readonly count: number
  /** The `after` of the next page; absent on the last page. */
  readonly next?: string | undefined
  /** Present if the query has thrown for the first key. */
  readonly failure?: { readonly key: string; readonly response: string }
}

/** Throws the error of the page's query, with its key. */
export function parsedPage(json: string): EachPage {
  const page = JSON.parse(json) as EachPage
  try {
    if (page.failure !== undefined) parsedValueOf(page.failure.response)
  } catch (error) {
    throw Object.assign(error as Error, { key: page.failure?.key })
  }
  return page
}

/** Reads a page only when the loop needs it, so nothing is left to cancel when the loop ends. */
export function eachResults(
  { prefix, after }: KeyRange,
  signal: AbortSignal | undefined,
  read: (range: KeyRange) => Promise<EachPage>,
): EachResults<unknown> {
  let cursor = after
  const checkAbort = (): void => {
    if (signal?.aborted === true) throw abortError(signal, 'the iteration')
  }
  async function* results(): AsyncGenerator<[string, unknown]> {
    for (let limit = FIRST_PAGE_KEYS; ;) {
      checkAbort()
      const { keys, values, count, next } = await read({ prefix, after: cursor, limit })
      for (let at = 0; at < keys.length; at++) {
        checkAbort()
        cursor = keys[at] as string
        yield [cursor, values[at]]
      }
      if (next === undefined) return
      cursor = next
      // Size the next page by this one. Slow queries and large results end a page early, which wastes its remaining listed
      // keys.
      limit = Math.min(4 * count, EACH_KEYS_MAX)
    }
  }
  return Object.defineProperty(results(), 'cursor', { get: () => cursor }) as never
}
