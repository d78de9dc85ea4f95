// Lists the positions for a page of `each` with `index` or `reverse`. Each host that leads some of
// the shards gets one request, and this host lists its own shards directly.
//
// A listing reports the log index of its read barrier. Any replica that has applied that index can
// run the query without a second barrier, so the query usually runs on this host.
import { QuorateError, abortError } from '@quorate/core'
import type { CallOptions, LogIndex, NodeId, ShardId } from '@quorate/core'
import { encodeListedQuery, linesOf, ownTurn } from '@quorate/runtime/internal'
import type { ListedQuery } from '@quorate/runtime/internal'
import { fromJson, toJson } from '../../protocol/sections.ts'
import type { EachAccess, ShardPlace } from '../store-access.ts'
import { TAGS, tagged } from '../tags.ts'
import type { PageGuard, StoreKeysPage } from './key-range.ts'
import { mergedWithinLength } from './merged-pages.ts'
import { listShards } from './ordered-shard.ts'
import type { HostListing, ListingRequest } from './ordered-shard.ts'

/** The number of requests in flight. */
const PARALLEL_REQUESTS = 16
/** An attempt on this host may take this fraction of the time. The rest is for a new leader. */
const LOCAL_RATIO = 1 / 4

/** Returns a call's signal, and the rest of its time. */
export type TimeLeft = () => {
  readonly signal: AbortSignal | undefined
  readonly timeoutMs: number
}

/** The positions of all shards. */
export interface Listing extends Pick<HostListing, 'page' | 'responses'> {
  readonly readIndexes: ReadonlyMap<ShardId, LogIndex>
}

type Request = Omit<ListingRequest, 'others'>
type Group = readonly (readonly [ShardId, ShardPlace | undefined])[]

/**
 * Lists at least one position, unless the range has no more.
 *
 * The page's `next` must not be given to a caller. It can be the entry of a key without the prefix,
 * and would reveal that key and its indexed values.
 */
export async function listOrdered(
  store: EachAccess,
  shards: readonly ShardId[],
  request: Request,
  left: TimeLeft,
  guard: PageGuard | undefined,
): Promise<Listing> {
  const lastMs = LOCAL_RATIO * left().timeoutMs
  for (let { plan } = request; ;) {
    const listing = await listOnce(store, shards, { ...request, plan }, left)
    const { keys, next } = listing.page
    if (keys.length > 0 || next === undefined) return listing
    guard?.beforeRelisting()
    plan = { ...plan, after: next }
    await ownTurn(store.cluster.host.clock)
    const { signal, timeoutMs } = left()
    if (signal?.aborted === true) throw abortError(signal, 'the iteration')
    if (timeoutMs > lastMs) continue
    const message =
      'each has found no key with the prefix in time: narrow the range with where, or raise timeoutMs'
    throw new QuorateError('TIMEOUT', message)
  }
}

/** Runs a query on listed records of one shard, on this host if its replica is up to date. */
export async function queryListed(
  store: EachAccess,
  shard: ShardId,
  request: ListedQuery,
  left: TimeLeft,
): Promise<readonly string[]> {
  const local = store.placeOf(shard)?.local
  try {
    if (local?.canQuery(request) === true) return await local.query(request, forLocal(left))
  } catch {
    // The request below retries, or fails with the same error.
  }
  return linesOf(
    await store.send(shard, tagged(TAGS.queryListed, encodeListedQuery(request)), left()),
  )
}

async function listOnce(
  store: EachAccess,
  shards: readonly ShardId[],
  request: Request,
  left: TimeLeft,
): Promise<Listing> {
  const readIndexes = new Map<ShardId, LogIndex>()
  let page: StoreKeysPage = { keys: [] }
  let responses: Listing['responses']
  const listAll = async (groups: readonly Group[]): Promise<void> => {
    let unread = 0
    const read = async (): Promise<void> => {
      for (let group = groups[unread++]; group !== undefined; group = groups[unread++]) {
        const listing = await listGroup(store, group, request, left)
        page = mergedWithinLength(page, listing.page, request.plan)
        responses = listing.responses
        for (const [at, [shard]] of group.entries()) {
          const readIndex = listing.readIndexes[at]
          if (typeof readIndex === 'number') readIndexes.set(shard, readIndex)
        }
      }
    }
    await Promise.all(Array.from({ length: Math.min(groups.length, PARALLEL_REQUESTS) }, read))
  }
  await listAll(groupsOf(store, shards))
  if (readIndexes.size < shards.length)
    await listAll(shards.filter((one) => !readIndexes.has(one)).map((one) => [[one, undefined]]))
  return { page, readIndexes, responses }
}

/** Groups the shards by leader. A shard without a known leader is alone. */
function groupsOf(store: EachAccess, shards: readonly ShardId[]): Group[] {
  const groups = new Map<NodeId | ShardId, Group[number][]>()
  for (const shard of shards) {
    const place = store.placeOf(shard)
    const id = place?.leader ?? shard
    if (groups.get(id)?.push([shard, place]) === undefined) groups.set(id, [[shard, place]])
  }
  return [...groups.values()]
}

/** A request to another host goes to the group's first shard, and succeeds only with that shard. */
async function listGroup(
  { cluster, send }: EachAccess,
  group: Group,
  request: Request,
  left: TimeLeft,
): Promise<HostListing> {
  const [shard, place] = group[0] as Group[number]
  if (place?.leader === cluster.host.id) {
    const locals = group.map(([, each]) => each?.local)
    return listShards(locals, request, forLocal(left))
  }
  const others = group.slice(1).map(([, each]) => (each as ShardPlace).number)
  const message = tagged(TAGS.listOrdered, toJson({ ...request, others }))
  return fromJson(await send(shard, message, left())) as HostListing
}

function forLocal(left: TimeLeft): CallOptions {
  const { signal, timeoutMs } = left()
  return { signal, timeoutMs: Math.ceil(LOCAL_RATIO * timeoutMs) }
}
