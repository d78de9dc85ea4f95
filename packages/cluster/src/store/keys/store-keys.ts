// Lists the keys of a whole store from any host, by merging one page of each shard.
import { checkTimeout } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import type { Cluster } from '../../api/cluster.ts'
import { fromJson, toJson } from '../../backup/section-protocol.ts'
import { DEFAULT_TIMEOUT_MS } from '../../rpc/routed-call.ts'
import { callBudgetOf } from '../remote/call-budget.ts'
import { TAGS, tagged } from '../tags.ts'
import type { KeyRange, ListedKeys } from './key-range.ts'

const PARALLEL_SHARDS = 16
/** What a shard's page of long keys takes, as JSON and parsed. */
const SHARD_PAGE_BYTES = 524_288

interface ListedStore {
  readonly cluster: Cluster
  readonly shards: number
  /** Whether this host knows the store's shards. */
  exists(): boolean
  send(shard: ShardId, request: Uint8Array, options: CallOptions): Promise<Uint8Array>
}

export async function listStoreKeys(
  { cluster, shards, exists, send }: ListedStore,
  range: KeyRange,
  { signal, timeoutMs = DEFAULT_TIMEOUT_MS }: CallOptions,
): Promise<ListedKeys> {
  checkTimeout(timeoutMs)
  const { clock } = cluster.host
  const untilMs = clock.now() + timeoutMs
  let page: ListedKeys = { keys: [] }
  // A request to a shard would create an unused store, and fix its number of shards.
  if (!exists()) await cluster.refresh({ signal, timeoutMs })
  if (!exists()) return page
  const request = tagged(TAGS.keys, toJson(range))
  let unread = 0
  const read = async (): Promise<void> => {
    for (let shard = unread++; shard < shards; shard = unread++) {
      const left = { signal, timeoutMs: Math.max(1, Math.ceil(untilMs - clock.now())) }
      const ofShard = fromJson(await send(shard, request, left)) as ListedKeys
      page = merged(page, ofShard, range.limit)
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

/** A page with `next` says nothing about later keys, so the merged page must not go beyond it. */
function merged(one: ListedKeys, other: ListedKeys, limit: number): ListedKeys {
  const [end] = [one.next, other.next].filter((next) => next !== undefined).sort()
  const known = [...one.keys, ...other.keys].filter((key) => key <= (end ?? key)).sort()
  const keys = known.slice(0, limit)
  return end === undefined && known.length <= limit
    ? { keys }
    : { keys, next: keys.at(-1) as string }
}
