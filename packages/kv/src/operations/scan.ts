// Scans over all shards: one stream of pages for each shard, merged in the order of bytes. A page
// is fetched before the one before it is used up.
import { KeysMovedError } from '@quorate/cluster/internal'
import type { ShardId } from '@quorate/core'
import { rawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import { KeyHeap } from '../key-heap.ts'
import type { FoundEntry, RangeQuery } from '../machine/query.ts'
import { rangeAfter } from './bounds.ts'

/** One page of one shard. */
export interface Page {
  /** Its entries, in the order of the scan. */
  readonly entries: readonly FoundEntry[]
  /** Whether the shard has more. */
  readonly more: boolean
}

/** What a merged scan needs. */
export interface MergeContext {
  readonly shards: readonly ShardId[]
  /** Sorted entries of other shards, which have been read already. */
  readonly loaded?: readonly (readonly FoundEntry[])[]
  /** What to read of each. */
  readonly range: RangeQuery
  /** At most this many entries in total. */
  readonly limit: number
  /** The shards that have a range now. With it, the scan continues after its last key once a reshard has replaced a shard. */
  shardsOf?(range: RangeQuery): readonly ShardId[]
  /** Reads one page. */
  page(shard: ShardId, range: RangeQuery): Promise<Page>
}

/** Most shards whose first pages are requested at a time. */
export const FETCHES_MAX = 32

/** The entries of all shards in order. */
export async function* mergedScan(context: MergeContext): AsyncGenerator<FoundEntry> {
  let { shards, loaded, range, limit: left } = context
  while (left >= 1) {
    const cursors = shards.map((shard) => new Cursor(range, (part) => context.page(shard, part)))
    for (const entries of loaded ?? [])
      cursors.push(new Cursor(range, () => Promise.resolve({ entries, more: false })))
    let last: FoundEntry | undefined
    try {
      for (let at = 0; at < cursors.length; at += FETCHES_MAX) {
        await Promise.all(cursors.slice(at, at + FETCHES_MAX).map((cursor) => cursor.fill()))
      }
      const heap = new KeyHeap(cursors, range.reverse)
      for (let { top } = heap; top !== undefined; top = heap.reorder()) {
        yield (last = top.current as FoundEntry)
        if (--left === 0) return
        if (!top.next()) await top.fill()
      }
      return
    } catch (error) {
      if (!(error instanceof KeysMovedError) || context.shardsOf === undefined) throw error
      if (last !== undefined) range = rangeAfter(range, last.key)
      shards = context.shardsOf(range)
      loaded = undefined
    }
  }
}

class Cursor {
  readonly #page: (range: RangeQuery) => Promise<Page>
  #range: RangeQuery | undefined
  #entries: readonly FoundEntry[] = []
  #at = 0
  #fetch: Promise<Page> | undefined
  current: FoundEntry | undefined
  key: RawKey | undefined

  constructor(range: RangeQuery, page: (range: RangeQuery) => Promise<Page>) {
    this.#range = range
    this.#page = page
  }

  /** Moves on within the page; `false` where the next page has to be waited for. */
  next(): boolean {
    this.#at++
    if (this.#at === this.#entries.length >> 1) this.#prefetch()
    this.#show()
    return this.current !== undefined || this.#range === undefined
  }

  /** Waits for the next page that has an entry. */
  async fill(): Promise<void> {
    while (this.current === undefined && this.#range !== undefined) {
      this.#prefetch()
      const { entries, more } = await (this.#fetch as Promise<Page>)
      this.#fetch = undefined
      this.#entries = entries
      this.#at = 0
      const last = entries.at(-1)
      this.#range = more && last !== undefined ? rangeAfter(this.#range, last.key) : undefined
      this.#show()
    }
  }

  #show(): void {
    this.current = this.#entries[this.#at]
    this.key = this.current && rawKey(this.current.key)
  }

  #prefetch(): void {
    if (this.#fetch !== undefined || this.#range === undefined) return
    this.#fetch = this.#page(this.#range)
    // A scan that ends early ignores the error; one that continues gets it in `fill`.
    this.#fetch.catch(() => {})
  }
}
