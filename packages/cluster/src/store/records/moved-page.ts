// Lets an export of records continue after a reshard. An export reads the records shard by shard,
// in pages. It always asks for the shards that were serving when the export began. If such a shard
// has been replaced, this file builds the requested page from the shards that have taken over its
// keys. A given shard always covers the same keys, so the export's cursor stays valid through any
// number of reshards.
import type { ShardId } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { servingShards, shardsIn } from '../../protocol/reshard.ts'
import type { Reshard, ShardLayout } from '../../protocol/reshard.ts'
import { routingVersion, tableOf } from '../../routing/layouts.ts'
import type { Layouts } from '../../routing/layouts.ts'
import { RECORD_BYTES_MAX } from './protocol.ts'
import type { RecordPage } from './protocol.ts'

/**
 * The size limit of a page, in characters. It is a third of `RECORD_BYTES_MAX`, because a character
 * takes up to 3 bytes in UTF-8. Only a page with a single record may be longer.
 */
const PAGE_LENGTH_MAX = RECORD_BYTES_MAX / 3

/**
 * Returns a page of the records that belonged to the shard at `position`. A position is an index
 * into the list of serving shards, and that list changes with each step of a reshard.
 *
 * @param routing - the routing version when the export began. This number grows with each step of a
 *   reshard. `position` refers to the shards that were serving at that version.
 * @param read - reads a page from the shard that currently has the given position
 */
export async function movedPage(
  layouts: Layouts,
  routing: number,
  position: ShardId,
  read: (position: ShardId) => Promise<RecordPage>,
): Promise<RecordPage> {
  const earlier = servingAt(layouts.reshards, routing)
  checkInteger('the shard', position, 0, earlier.length - 1, 'INVALID_ARGUMENT')
  const shard = earlier[position] as ShardId
  const { first, shards } = layouts.layoutOf(shard) as ShardLayout
  const table = tableOf(layouts.hash, shards)
  const isOwn = (key: string): boolean => table.shardOf(key) === shard - first
  let page: RecordPage = { documents: [], oversized: [] }
  for (const source of layouts.covering(shard - first, shards))
    page = merged(page, await read(layouts.positionOf(source) as ShardId), isOwn)
  return page
}

function servingAt(reshards: readonly Reshard[], routing: number): ShardId[] {
  const at = reshards.findLastIndex(
    (_, index) => routingVersion(reshards.slice(0, index)) < routing,
  )
  const reshard = reshards[Math.max(0, at)] as Reshard
  if (at < 0) return shardsIn(reshard.from, reshard, 0, reshard.steps)
  const steps = routing - routingVersion(reshards.slice(0, at)) - 1
  return servingShards({ ...reshard, floors: reshard.floors.slice(0, steps) })
}

/**
 * Merges two pages, keeping only the keys that `isOwn` accepts. If a page has a `next` key, its
 * shard may have unread records after that key. To avoid skipping those records, the merged page
 * does not go beyond the lower `next` key of the two pages.
 */
function merged(one: RecordPage, other: RecordPage, isOwn: (key: string) => boolean): RecordPage {
  let [next] = [one.next, other.next].filter((key) => key !== undefined).sort()
  const isWanted = (key: string): boolean => (next === undefined || key <= next) && isOwn(key)
  const documents = [...one.documents, ...other.documents]
    .filter(({ key }) => isWanted(key))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
  let length = 0
  const excess = documents.findIndex(
    (document, at) => (length += JSON.stringify(document).length) > PAGE_LENGTH_MAX && at > 0,
  )
  if (excess > 0) {
    documents.length = excess
    next = documents.at(-1)?.key
  }
  return { documents, oversized: [...one.oversized, ...other.oversized].filter(isWanted), next }
}
