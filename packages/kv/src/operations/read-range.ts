// Lists or counts a range of stored keys over all shards, whether they are hash slots or sorted ranges.
import { KeysMovedError } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import type { ScanOptions } from '../kv.ts'
import { kvLimits } from '../limits.ts'
import type { FoundEntry, RangeQuery } from '../machine/query.ts'
import type { HostPages } from '../routing/host-pages.ts'
import { unlessMoved } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'
import { shardsOfRange } from '../routing/tagged-range.ts'
import { checkCount } from './bounds.ts'
import { rangedScan } from './ranged-scan.ts'
import { FETCHES_MAX, mergedScan } from './scan.ts'
import type { Page } from './scan.ts'
import { afterWatchStarts } from './starting-watches.ts'

type PageReader = (shard: ShardId, part: RangeQuery, within?: CallOptions) => Promise<Page>

/** The entries of a range, in order. The bounds in `options` are ignored. */
export function readRange(
  router: Router,
  range: RangeQuery,
  options: ScanOptions<unknown>,
): Promise<readonly FoundEntry[] | AsyncIterable<FoundEntry>> {
  // Each page has the whole timeout, and so has the wait.
  return afterWatchStarts(router, range, options, () => readEntries(router, range, options))
}

async function readEntries(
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
  let merged: HostPages | undefined
  try {
    const query = { type, ...range, limit: isWhole ? range.limit : limit } as const
    merged = await router.hostPages?.(query, isWhole, options)
  } catch (error) {
    if (!(error instanceof KeysMovedError)) throw error
  }
  if (merged === undefined) return readPages(router, range, options, page)
  const { pages, unread, leftMs } = merged
  if (pages.length === 1 && unread.length === 0) return pages[0] as readonly FoundEntry[]
  const first = { ...options, timeoutMs: leftMs }
  return mergedScan({
    shards: unread,
    loaded: pages,
    shardsOf: (rest) => shardsOfRange(router, rest),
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
  await afterWatchStarts(router, range, options, async () => {})
  const keys = { ...range, keysOnly: true, limit: kvLimits.pageEntriesMax }
  const countIn = async (shard?: ShardId): Promise<number> => {
    let count = 0
    const counting: PageReader = async (from, part, within = options) => {
      const query = { type: 'range', ...part, countOnly: true } as const
      const answer = await router.query(from, query, within, 'count')
      count += answer.omitted ?? 0
      return answer
    }
    const entries =
      shard === undefined
        ? readPages(router, keys, options, counting)
        : mergedScan({ shards: [shard], range: keys, limit: Infinity, page: counting })
    for await (const _ of entries) count++
    return count
  }
  return router.ranged
    ? countIn()
    : sumOver(() => shardsToScan(router, range, options.shard), countIn)
}

/** Adds the counts of hash shards. If a reshard replaces some of them meanwhile, only their successors are counted again. */
async function sumOver(
  shardsNow: () => readonly ShardId[],
  countIn: (shard: ShardId) => Promise<number>,
): Promise<number> {
  const counts = new Map<ShardId, number>()
  const count = async (shard: ShardId): Promise<void> =>
    void counts.set(shard, await countIn(shard))
  for (;;) {
    const shards = shardsNow()
    const missing = shards.filter((shard) => !counts.has(shard)).slice(0, FETCHES_MAX)
    if (missing.length === 0)
      return shards.reduce((sum, shard) => sum + (counts.get(shard) ?? 0), 0)
    await Promise.all(missing.map((shard) => unlessMoved(count(shard), [])))
  }
}

function readPages(
  router: Router,
  range: RangeQuery,
  options: ScanOptions<unknown>,
  page: PageReader,
): AsyncIterable<FoundEntry> {
  const limit = options.limit ?? Number.POSITIVE_INFINITY
  const shardsOf = (rest: RangeQuery): readonly ShardId[] =>
    shardsToScan(router, rest, options.shard)
  const shards = shardsOf(range)
  return router.ranged
    ? rangedScan({ router, range, limit, options, page })
    : mergedScan({ shards, shardsOf, range, limit, page })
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
  if (router.routes.serves(router.routes.route(only).shard)) return [only]
  const message = `shard ${only} serves no keys because of a reshard; status() lists the shards that do`
  throw new QuorateError('INVALID_ARGUMENT', message, { details: { shard: only } })
}
