// Scans of sorted ranges: one shard after the other, in the order of keys, and only those with keys
// in the requested range. Ranges that are split or merged meanwhile are found again by their keys.
import { KeysInTransitError } from '@quorate/cluster/internal'
import type { CallOptions, ShardId } from '@quorate/core'
import { rawBound, rawKeyBytes } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { FoundEntry, RangeQuery } from '../machine/query.ts'
import { retryIfKeysMoved } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'
import type { Route } from '../routing/routes.ts'
import { rangeAfter } from './bounds.ts'
import type { Page } from './scan.ts'

/** What a scan of sorted ranges needs. */
export interface RangedScanContext {
  readonly router: Router
  readonly range: RangeQuery
  /** At most this many entries in total. */
  readonly limit: number
  readonly options: CallOptions
  /** Reads one page of one shard, with the time that is left for it. */
  page(shard: ShardId, range: RangeQuery, within: CallOptions): Promise<Page>
}

interface Step {
  readonly entries: readonly FoundEntry[]
  /** What is left; `undefined`: nothing. */
  readonly rest: RangeQuery | undefined
}

/** The entries of all ranges in order. */
export async function* rangedScan(context: RangedScanContext): AsyncGenerator<FoundEntry> {
  let left = context.limit
  let next: Promise<Step> | undefined = left < 1 ? undefined : read(context, context.range)
  while (next !== undefined) {
    const { entries, rest }: Step = await next
    const more = rest !== undefined && left > entries.length
    // The next page is on its way while this one is shown.
    next = more ? read(context, rest) : undefined
    // A scan that ends early ignores the error; one that continues gets it above.
    next?.catch(() => {})
    for (const entry of entries) {
      yield entry
      if (--left === 0) return
    }
  }
}

/** Reads the next page of what is left. */
function read(context: RangedScanContext, range: RangeQuery): Promise<Step> {
  const { router, options } = context
  return retryIfKeysMoved(router, options, 'scan', async (within) => {
    const { route, part, last } = range.reverse ? lastOf(router, range) : firstOf(router, range)
    const { entries, more } = await context.page(route.shard, part, within)
    const shown = entries.at(-1)
    if (more && shown !== undefined) return { entries, rest: rangeAfter(range, shown.key) }
    return { entries, rest: last ? undefined : beyond(range, part) }
  })
}

interface Part {
  readonly route: Route
  readonly part: RangeQuery
  /** Whether nothing of what is left is beyond it. */
  readonly last: boolean
}

/** The range that the scan is in when it ascends. */
function firstOf(router: Router, range: RangeQuery): Part {
  const start = rawBound(range.start)
  const route = router.routes.locate(start)
  if (route === undefined) throw new KeysInTransitError()
  // Routes overlap while one of them is old. Each key is read where it is written: in the range that begins last.
  const next = router.routes.after(start)
  const end = earlier(route.range?.end, next?.range?.start)
  if (end === undefined || (range.end.length > 0 && rawBound(range.end) <= end)) {
    return { route, part: range, last: true }
  }
  return { route, part: { ...range, end: rawKeyBytes(end) }, last: false }
}

/** The earlier of two ends; `undefined` is none. */
function earlier(a: RawKey | undefined, b: RawKey | undefined): RawKey | undefined {
  return a === undefined || (b !== undefined && b < a) ? b : a
}

/** The range that the scan is in when it descends. */
function lastOf(router: Router, range: RangeQuery): Part {
  const end = range.end.length === 0 ? undefined : rawBound(range.end)
  const { sorted } = router.routes
  const route = sorted.findLast(({ range: one }) => end === undefined || (one?.start ?? '') < end)
  const found = route?.range
  if (route === undefined || found === undefined) {
    // Nothing is before the empty key.
    if (end === '') return { route: sorted[0] as Route, part: range, last: true }
    throw new KeysInTransitError()
  }
  // The end of the range must reach that of the scan, or keys between are on their way.
  if (found.end !== undefined && (end === undefined || found.end < end))
    throw new KeysInTransitError()
  if (rawBound(range.start) >= found.start) return { route, part: range, last: true }
  return { route, part: { ...range, start: rawKeyBytes(found.start) }, last: false }
}

/** What is left once a part has been read to its end. */
function beyond(range: RangeQuery, part: RangeQuery): RangeQuery {
  return range.reverse ? { ...range, end: part.start } : { ...range, start: part.end }
}
