// Serves the requests for a page of `each` with `index` or `reverse`. One request lists several of
// this host's shards, and can also run the query; see `ordered-listing.ts` for the requesting side.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import type { CallOptions, LogIndex, Replica, ShardId } from '@quorate/core'
import { MOVED, isMovedError, movedError } from '@quorate/runtime/internal'
import type {
  ListedEntries,
  ListedQuery,
  ProgramEnvironment,
  ProgramReplica,
} from '@quorate/runtime/internal'
import { fromJson, toJson } from '../../protocol/sections.ts'
import type { EachPlan } from './each-plan.ts'
import type { StoreKeysPage } from './key-range.ts'
import { mergedWithinLength } from './merged-pages.ts'
import type { ShardKeys } from './shard-keys.ts'

/** A host lists this many shards at a time. */
const PARALLEL_SHARDS = 16

/** A replica's part in a page. */
export interface OrderedShard {
  /** Lists positions after a read barrier. */
  list(plan: EachPlan, options: CallOptions): Promise<ListedEntries>
  /** Runs the query on at least the first of the positions, and returns the responses in order. */
  query(request: ListedQuery, options: CallOptions): Promise<readonly string[]>
  /** Whether `query` needs no other host. */
  canQuery(request: Pick<ListedQuery, 'readIndex' | 'fields'>): boolean
}

export interface ListingRequest {
  readonly plan: EachPlan
  /** The number of positions to list from each shard. */
  readonly shardLimit: number
  /** Further shards that the receiving host probably leads, by their numbers in the shard map. */
  readonly others: readonly ShardId[]
  /** Runs on the listed records. It is set only if one shard holds the whole range. */
  readonly query?: string | undefined
}

/** The merged positions of several shards. */
export interface HostListing {
  readonly page: StoreKeysPage
  /** The read index of each shard, or `null` if the page lacks the shard. */
  readonly readIndexes: readonly (LogIndex | null)[]
  /** The responses for the first positions, if the request had a query. */
  readonly responses?: readonly string[] | undefined
}

interface ShardParts {
  readonly replica: Replica
  readonly keys: ShardKeys
  readonly closure: NonNullable<ProgramEnvironment['closure']>
  timed<T>(query: () => Promise<T>): Promise<T>
}

export function orderedShard(
  { indexReads, machine }: ProgramReplica,
  { replica, keys, closure, timed }: ShardParts,
): OrderedShard {
  return {
    async list(plan, options) {
      const { within, prefix } = plan
      if (within !== undefined) return indexReads.list({ ...plan, within }, options)
      const readIndex = await replica.readBarrier('quorum', options)
      const isFilling = machine.handover?.stage === 'filling'
      const page = await keys.list(plan)
      // Check after the read, which may have outlasted a closing or a seal.
      const refusal = closure({ prefix })
      if (refusal !== undefined) throw refusal
      if (isFilling)
        throw new QuorateError('UNAVAILABLE', 'the shard is still receiving its records')
      if (machine.handover !== undefined) throw movedError()
      return { ...page, readIndex }
    },
    query: (request, options) => timed(() => indexReads.query(request, options)),
    canQuery: (request) => indexReads.canQuery(request),
  }
}

/** Handles a {@link ListingRequest} that was sent to the shard `own`. */
export async function answerListing(
  own: OrderedShard,
  localOf: (number: ShardId) => OrderedShard | undefined,
  body: Uint8Array,
  options: CallOptions,
): Promise<Uint8Array> {
  const request = fromJson(body) as ListingRequest
  try {
    const shards = [own, ...request.others.map(localOf)]
    const { page, readIndexes } = await listShards(shards, request, options, own)
    const [first] = page.keys
    if (request.query === undefined || first === undefined) return toJson({ page, readIndexes })
    const listed = {
      query: withFirst(request.query, first),
      positions: JSON.stringify(page.keys),
      readIndex: readIndexes[0] as LogIndex,
      fields: request.plan.within?.fields,
    }
    return toJson({ page, readIndexes, responses: await own.query(listed, options) })
  } catch (error) {
    if (isMovedError(error)) return encodeUtf8(MOVED)
    throw error
  }
}

/**
 * Lists replicas of this host, and merges their positions. A shard that fails is left out. The caller
 * must then ask that shard on its own, which retries and reports the error.
 *
 * @param required - a shard whose failure is thrown instead
 */
export async function listShards(
  shards: readonly (OrderedShard | undefined)[],
  { plan, shardLimit }: Pick<ListingRequest, 'plan' | 'shardLimit'>,
  options: CallOptions,
  required?: OrderedShard,
): Promise<HostListing> {
  const readIndexes = shards.map((): LogIndex | null => null)
  const part = { ...plan, limit: shardLimit }
  let page: StoreKeysPage = { keys: [] }
  let unread = 0
  const read = async (): Promise<void> => {
    for (let at = unread++; at < shards.length; at = unread++) {
      try {
        const listed = await shards[at]?.list(part, options)
        if (listed === undefined) continue
        page = mergedWithinLength(page, listed, plan)
        readIndexes[at] = listed.readIndex
      } catch (error) {
        if (required !== undefined && shards[at] === required) throw error
      }
    }
  }
  await Promise.all(Array.from({ length: Math.min(shards.length, PARALLEL_SHARDS) }, read))
  return { page, readIndexes }
}

/** Adds the first position of a page to the JSON of its query. */
export function withFirst(query: string, first: string): string {
  return `{"first":${JSON.stringify(first)},${query.slice(1)}`
}
