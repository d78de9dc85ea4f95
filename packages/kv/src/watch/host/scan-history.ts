// Finds the changes of many subscriptions in one pass over a shard's history.
import type { Change } from '../../machine/change.ts'
import type { ShardMachine } from '../../machine/shard-machine.ts'
import { PrefixIndex } from './prefix-index.ts'
import type { Indexed } from './prefix-index.ts'

/** The maximum size of a pushed page. A watch that is not read holds one for each shard. */
const PAGE_BYTES_MAX = 32_768
/** An upper bound on the encoding of a change, without its key and values. */
const CHANGE_OVERHEAD_BYTES = 32
/** One pass ends after this many changes, so that a long history does not delay other requests. */
export const SCANNED_MAX = 16_384

/** A subscription whose changes are wanted. */
export interface Scanned extends Indexed {
  readonly before: boolean
  readonly after: number
}

/** The result of one pass. */
export interface Scan<Item> {
  /** The pages are complete up to this revision. */
  readonly revision: number
  /** The number of changes that were examined. */
  readonly scanned: number
  /** Only for items with changes. */
  readonly pages: ReadonlyMap<Item, { readonly changes: readonly Change[] }>
  /** Items whose changes are too large to push, or no longer retained. */
  readonly unserved: ReadonlySet<Item>
}

/** Collects pages of at most `bytesMax` in total. */
export function scanHistory<Item extends Scanned>(
  { history, revision: newest }: Pick<ShardMachine, 'history' | 'revision'>,
  items: readonly Item[],
  bytesMax: number,
): Scan<Item> {
  const pages = new Map<Item, { readonly changes: Change[]; bytes: number }>()
  const unserved = new Set<Item>()
  const index = new PrefixIndex<Item>()
  let revision = newest
  for (const item of items) {
    if (item.after < (item.before ? history.bare : history.compacted)) unserved.add(item)
    else if (item.after < newest) {
      index.add(item)
      revision = Math.min(revision, item.after)
    }
  }
  let [scanned, total, isComplete] = [0, 0, true]
  const append = (item: Item, change: Change): void => {
    if (change.revision <= item.after || unserved.has(item)) return
    const page = pages.get(item) ?? { changes: [], bytes: 0 }
    const bytes = sizeOf(change, item.before)
    page.changes.push(change)
    page.bytes += bytes
    total += bytes
    if (page.bytes <= PAGE_BYTES_MAX && total <= bytesMax) return void pages.set(item, page)
    total -= page.bytes
    pages.delete(item)
    index.delete(item)
    unserved.add(item)
  }
  history.read(revision, (changes) => {
    if (index.isEmpty) return false
    isComplete = scanned < SCANNED_MAX
    if (!isComplete) return false
    scanned += changes.length
    for (const change of changes) {
      if (change.handover === undefined) index.match(change.key, (item) => append(item, change))
      else for (const item of items) append(item, change)
      revision = change.revision
    }
    return true
  })
  return { revision: isComplete ? newest : revision, scanned, pages, unserved }
}

function sizeOf({ key, value, before }: Change, withBefore: boolean): number {
  const previous = withBefore ? (before?.value.length ?? 0) : 0
  return CHANGE_OVERHEAD_BYTES + key.length + (value?.length ?? 0) + previous
}
