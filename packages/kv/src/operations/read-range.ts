// Lists or counts a range of stored keys over all shards, whether they are hash slots or sorted ranges.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import type { ScanOptions } from '../kv.ts'
import { kvLimits } from '../limits.ts'
import type { FoundEntry, RangeQuery } from '../machine/query.ts'
import type { Router } from '../routing/router.ts'
import { shardsOfRange } from '../routing/tagged-range.ts'
import { checkCount } from './bounds.ts'
import { rangedScan } from './ranged-scan.ts'
import { mergedScan } from './scan.ts'
import type { Page } from './scan.ts'

type PageReader = (shard: ShardId, part: RangeQuery, within?: CallOptions) => Promise<Page>

/** The entries of a range, in order. The bounds in `options` are ignored. */
export async function readRange(
  router: Router,
  range: RangeQuery,
  options: ScanOptions<unknown>,
): Promise<readonly FoundEntry[] | AsyncIterable<FoundEntry>> {
  const type = options.lifetimes === true ? 'lasting' : 'range'
  const page: PageReader = (shard, part, within = options) =>
    router.query(shard, { type, ...part }, within, 'scan')
  const limit = options.limit ?? Number.POSITIVE_INFINITY
  const shards = router.ranged ? 1 : shardsToScan(router, range, options.shard).length
  if (shards === 1 || limit === 0) return readPages(router, range, options, page)
  // A longer scan is merged only by hosts that have at most one page of it.
  const isWhole = limit > Math.min(range.limit * shards, kvLimits.pageEntriesMax)
  const merged = await router.hostPages?.(
    { type, ...range, limit: isWhole ? range.limit : limit },
    isWhole,
    options,
  )
  if (merged === undefined) return readPages(router, range, options, page)
  const { pages, unread, leftMs } = merged
  if (pages.length === 1 && unread.length === 0) return pages[0] as readonly FoundEntry[]
  const first = { ...options, timeoutMs: leftMs }
  return mergedScan({
    shards: unread,
    loaded: pages,
    range,
    limit,
    page: (shard, part) => page(shard, part, part === range ? first : options),
  })
}

/** The number of keys in a range. Hosts return one key per page, as the cursor, and the number of the others. */
export async function countRange(
  router: Router,
  range: RangeQuery,
  options: ScanOptions<unknown>,
): Promise<number> {
  let count = 0
  let hostsCount = true
  const page: PageReader = async (shard, part, within = options) => {
    const countOnly = hostsCount
    try {
      const answer = await router.query(
        shard,
        { type: 'range', ...part, countOnly },
        within,
        'count',
      )
      count += answer.omitted ?? 0
      return answer
    } catch (error) {
      // A host before 0.2.0 cannot decode the request, in its shard or in its permission check. It lists the keys instead.
      const isOlder = isQuorateError(error, 'NOT_SUPPORTED') || isQuorateError(error, 'MALFORMED')
      if (!countOnly || !isOlder) throw error
      hostsCount = false
      return page(shard, part, within)
    }
  }
  const keys = { ...range, keysOnly: true, limit: kvLimits.pageEntriesMax }
  for await (const _ of readPages(router, keys, options, page)) count++
  return count
}

function readPages(
  router: Router,
  range: RangeQuery,
  options: ScanOptions<unknown>,
  page: PageReader,
): AsyncIterable<FoundEntry> {
  const limit = options.limit ?? Number.POSITIVE_INFINITY
  const shards = shardsToScan(router, range, options.shard)
  return router.ranged
    ? rangedScan({ router, range, limit, options, page })
    : mergedScan({ shards, range, limit, page })
}

function shardsToScan(
  router: Router,
  range: RangeQuery,
  only: ShardId | undefined,
): readonly ShardId[] {
  if (only === undefined) return shardsOfRange(router, range)
  if (router.ranged) {
    const message = 'sorted ranges cannot be scanned by shard, since they split; use start and end'
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  checkCount(only, 'shard', 0)
  return [router.routes.route(only).shard]
}
