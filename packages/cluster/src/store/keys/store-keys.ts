// Lists the keys of a whole store from any host, by fetching one page of keys from each shard and
// merging the pages.
import type { CallOptions } from '@quorate/core'
import { checkTimeout } from '@quorate/core/internal'
import { fromJson, toJson } from '../../protocol/sections.ts'
import { DEFAULT_TIMEOUT_MS } from '../../rpc/routed-call.ts'
import { callBudgetOf } from '../remote/call-budget.ts'
import { TAGS, tagged } from '../tags.ts'
import type { KeyRange, StoreKeysPage } from './key-range.ts'
import { merged } from './merged-pages.ts'
import { followingMoves } from '../reshard/routes.ts'
import { servingUnder } from '../store-access.ts'
import type { ServingShards, StoreAccess } from '../store-access.ts'

const PARALLEL_SHARDS = 16
/**
 * The heap bytes to reserve for one shard's page. They allow for long keys, held both as JSON text
 * and as parsed strings.
 */
const SHARD_PAGE_BYTES = 524_288

export async function listStoreKeys(
  store: StoreAccess,
  range: KeyRange,
  options: CallOptions,
): Promise<StoreKeysPage> {
  checkTimeout(options.timeoutMs)
  return followingMoves(store.routes, options, async (layouts, left) =>
    listPage(store, servingUnder(store, layouts), range, left),
  )
}

/**
 * Fetches a page of keys from every shard, and merges them into one page.
 *
 * @param shardLimit - the number of keys to request from each shard. A value below `range.limit`
 *   avoids fetching many keys that the merge would discard, but the merged page may be shorter.
 */
export async function listPage(
  { cluster, exists }: StoreAccess,
  { shards, send }: Pick<ServingShards, 'shards' | 'send'>,
  range: KeyRange,
  { signal, timeoutMs = DEFAULT_TIMEOUT_MS }: CallOptions,
  shardLimit: number = range.limit,
): Promise<StoreKeysPage> {
  const { clock } = cluster.host
  const untilMs = clock.now() + timeoutMs
  let page: StoreKeysPage = { keys: [] }
  if (!(await exists({ signal, timeoutMs }))) return page
  const request = tagged(TAGS.keys, toJson({ ...range, limit: shardLimit }))
  let unread = 0
  const read = async (): Promise<void> => {
    for (let shard = unread++; shard < shards; shard = unread++) {
      const left = { signal, timeoutMs: Math.max(1, Math.ceil(untilMs - clock.now())) }
      const ofShard = fromJson(await send(shard, request, left)) as StoreKeysPage
      page = merged(page, ofShard, range)
    }
  }
  const length = Math.min(shards, PARALLEL_SHARDS)
  const disconnection = (): AbortSignal => signal ?? new AbortController().signal
  await callBudgetOf(cluster.host).run(
    {
      user: undefined,
      json: request,
      heapBytes: length * SHARD_PAGE_BYTES,
      timeoutMs,
      disconnection,
    },
    () => Promise.all(Array.from({ length }, read)),
  )
  return page
}
