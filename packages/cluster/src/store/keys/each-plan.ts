// Translates a caller's request for a page of `each` into the terms of the shards. Shards list
// positions. A position is an entry of an index, or a key if there is no index. Callers see an entry
// only as a cursor.
import type { ShardId } from '@quorate/core'
import { hashTag } from '@quorate/ring'
import { indexRangeOf, keyOf, keyOfEntry } from '@quorate/runtime/internal'
import type { IndexRange } from '@quorate/runtime/internal'
import { memoized } from '../../memoized.ts'
import { reshardableHash } from '../../routing/layouts.ts'
import type { Layouts } from '../../routing/layouts.ts'
import type { StoreSpec } from '../spec.ts'
import { cursorError } from './key-range.ts'
import type { EachRange, KeyRange } from './key-range.ts'

/** The request for a page, with a position as `after`. */
export interface EachPlan extends KeyRange {
  readonly reverse: boolean
  /** The entries that `where` and `range` select. */
  readonly within?: IndexRange | undefined
  /** Identifies the index and the values of `where`. A cursor is valid only in its scope. */
  readonly scope?: string | undefined
}

const usesTags = memoized((table: StoreSpec['partitioner']) => reshardableHash(table) !== undefined)

/** @throws QuorateError `INVALID_ARGUMENT` if the conditions or the cursor do not fit the index */
export function planOf({ index, prefix, after, limit, reverse = false }: EachRange): EachPlan {
  if (index === undefined) return { prefix, after, limit, reverse }
  const within = indexRangeOf(index.fields, index.where, index.range)
  const scope = keyOf(JSON.stringify([index.fields, indexRangeOf(index.fields, index.where).start]))
  const entry = after === undefined ? undefined : entryOf(after, scope)
  return { prefix, after: entry, limit, reverse, within, scope }
}

export function keyAt({ within }: EachPlan, position: string): string {
  return within === undefined ? position : keyOfEntry(within.fields, position)
}

/** Returns a function that converts a position into the value that a caller passes as `after`. */
export function cursorsOf({ scope }: EachPlan): (position: string) => string {
  return (position) => (scope === undefined ? position : cursorOf(scope, position))
}

/** The shards that may hold keys with `prefix`. A complete hash tag selects one shard. */
export function shardsWith(
  prefix: string,
  partitioner: StoreSpec['partitioner'],
  layouts: Layouts | undefined,
): readonly ShardId[] {
  if (hashTag(prefix) !== prefix && usesTags(partitioner))
    return [(layouts ?? partitioner).shardOf(prefix)]
  return layouts?.serving ?? Array.from({ length: partitioner.shards }, (_, shard) => shard)
}

/** The checksum detects a damaged cursor, and one of another loop, which would silently skip records. */
function cursorOf(scope: string, entry: string): string {
  const text = btoa(entry).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
  return `${keyOf(scope + text)}.${text}`
}

/** A forged entry is harmless, because it can only narrow the range. */
function entryOf(cursor: string, scope: string): string {
  const text = cursor.slice(cursor.indexOf('.') + 1)
  if (!/^[\w-]+$/.test(text) || text.length % 4 === 1) throw cursorError()
  const entry = atob(text.replaceAll('-', '+').replaceAll('_', '/'))
  if (cursorOf(scope, entry) !== cursor) throw cursorError()
  return entry
}
