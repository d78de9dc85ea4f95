// The entries of a shard in memory, packed into pages outside the JavaScript heap. A capture shares all pages,
// and a shared page is copied before its first change.
import { BytePool } from '@quorate/core/internal'
import { orderedMap } from '@quorate/runtime/internal'
import type {
  CapturedView,
  KeyCursor,
  OrderedMap,
  OrderedTree,
  OrderedView,
  TreeView,
  Visit,
} from '@quorate/runtime/internal'
import type { RawKey } from '../key.ts'
import { kvLimits } from '../limits.ts'
import { EntryPage, PAGE_BYTES } from './entry-page.ts'
import type { KeyRange } from './key-range.ts'
import { INLINE_BYTES_MAX } from './stored.ts'
import type { Stored } from './stored.ts'

/** The bound of the last page: above every key. */
const LAST_BOUND = '\u00ff'.repeat(kvLimits.keyBytesMax + 1)
/** A page up to this size takes records of a full neighbour. Splits alone would leave pages a third empty. */
const SHARE_BYTES_MAX = PAGE_BYTES * 0.93
/** Stands in a page for an entry with a long value. No entry has version 0. */
const LONG: Stored = { value: new Uint8Array(0), version: 0, expiresMs: 0 }

/** An ordered map of entries. A value from `get` or a scan is a view, valid until the map changes. */
export interface PackedMap extends OrderedMap<Stored> {
  /** The memory that its pages take, in bytes. */
  readonly pageBytes: number
  /** A cursor at the first entry of a range, or at its last. */
  cursor(range: KeyRange, reverse: boolean): KeyCursor<Stored>
}

/** Makes an empty map. */
export function packedMap(): PackedMap {
  return new Entries(orderedMap(), orderedMap(), 0)
}

class View<
  Pages extends TreeView<EntryPage>,
  Long extends OrderedView<Stored>,
> implements OrderedView<Stored> {
  /** The pages by their bounds. */
  protected readonly pages: Pages
  /** The entries whose values are too long for a page. */
  protected readonly long: Long
  size: number

  constructor(pages: Pages, long: Long, size: number) {
    this.pages = pages
    this.long = long
    this.size = size
  }

  get(key: RawKey): Stored | undefined {
    const page = this.pageOf(key)
    if (page === undefined) return undefined
    const slot = page.find(key)
    return slot < 0 ? undefined : readEntry(this.long, page, slot, key)
  }

  scan(from: RawKey, to: RawKey | undefined, visit: Visit<Stored>): void {
    this.pages.scan(from, undefined, (bound, page) => {
      const end = to === undefined ? page.count : page.lowerBound(to)
      for (let slot = page.lowerBound(from); slot < end; slot++) {
        const key = page.key(slot)
        if (!visit(key, readEntry(this.long, page, slot, key))) return false
      }
      return to === undefined || bound < to
    })
  }

  scanReverse(from: RawKey, to: RawKey | undefined, visit: Visit<Stored>): void {
    const last = to === undefined ? undefined : this.pageOf(to)
    this.pages.scanReverse(from, last && after(last), (_, page) => {
      const start = page.lowerBound(from)
      const end = to === undefined ? page.count : page.lowerBound(to)
      for (let slot = end - 1; slot >= start; slot--) {
        const key = page.key(slot)
        if (!visit(key, readEntry(this.long, page, slot, key))) return false
      }
      return true
    })
  }

  /** The page in which a key belongs. */
  protected pageOf(key: RawKey): EntryPage | undefined {
    return this.pages.ceiling(key)
  }
}

class Cursor implements KeyCursor<Stored> {
  key: RawKey | undefined
  readonly #pages: TreeView<EntryPage>
  readonly #long: OrderedView<Stored>
  readonly #range: KeyRange
  readonly #reverse: boolean
  #page: EntryPage | undefined
  #slot: number

  constructor(
    pages: TreeView<EntryPage>,
    long: OrderedView<Stored>,
    range: KeyRange,
    reverse: boolean,
  ) {
    this.#pages = pages
    this.#long = long
    this.#range = range
    this.#reverse = reverse
    const bound = reverse ? (range.end ?? LAST_BOUND) : range.start
    this.#page = pages.ceiling(bound)
    this.#slot = (this.#page?.lowerBound(bound) ?? 0) - (reverse ? 0 : 1)
    this.next()
  }

  read(): Stored {
    return readEntry(this.#long, this.#page as EntryPage, this.#slot, this.key as RawKey)
  }

  next(): void {
    const reverse = this.#reverse
    this.#slot += reverse ? -1 : 1
    while (this.#page !== undefined && (this.#slot < 0 || this.#slot >= this.#page.count)) {
      this.#page = reverse
        ? pageBefore(this.#pages, this.#page)
        : pageAfter(this.#pages, this.#page)
      this.#slot = reverse ? (this.#page?.count ?? 0) - 1 : 0
    }
    const key = this.#page?.key(this.#slot)
    const { start, end = LAST_BOUND } = this.#range
    this.key = key !== undefined && (reverse ? key >= start : key < end) ? key : undefined
  }
}

class Entries extends View<OrderedTree<EntryPage>, OrderedMap<Stored>> implements PackedMap {
  /** For replaced values, which the recent history keeps. */
  readonly #pool = new BytePool()
  #generation = 0

  get pageBytes(): number {
    return this.pages.size * PAGE_BYTES
  }

  cursor(range: KeyRange, reverse: boolean): KeyCursor<Stored> {
    return new Cursor(this.pages, this.long, range, reverse)
  }

  capture(): CapturedView<Stored> {
    this.#generation++
    const view = new View(this.pages.capture(), this.long.capture(), this.size)
    return Object.assign(view, { release() {} })
  }

  clear(): void {
    this.pages.clear()
    this.long.clear()
    this.size = 0
  }

  set(key: RawKey, stored: Stored): Stored | undefined {
    let page = this.#writable(this.pageOf(key) ?? this.#addPage(LAST_BOUND))
    let slot = page.find(key)
    const before = slot < 0 ? undefined : this.#detach(page, slot, key)
    if (before === undefined) this.size++
    const isLong = stored.value.length > INLINE_BYTES_MAX || stored.version === LONG.version
    if (isLong) this.long.set(key, stored)
    const { usedBytes } = page
    let attempts = 0
    while (!page.write(slot, key, isLong ? LONG : stored)) {
      if (attempts++ > 0 || !this.#share(page)) this.#split(page, ~slot === page.count)
      page = this.#writable(this.pageOf(key) as EntryPage)
      slot = page.find(key)
    }
    if (attempts === 0 && page.usedBytes < usedBytes) this.#mergeIfSparse(page)
    return before
  }

  delete(key: RawKey): Stored | undefined {
    const found = this.pageOf(key)
    const slot = found?.find(key) ?? -1
    if (found === undefined || slot < 0) return undefined
    const page = this.#writable(found)
    const before = this.#detach(page, slot, key)
    page.remove(slot, slot + 1)
    this.size--
    this.#mergeIfSparse(page)
    return before
  }

  /** The entry of a record that is about to be replaced or removed, with a value that stays valid. */
  #detach(page: EntryPage, slot: number, key: RawKey): Stored | undefined {
    const { value, version, expiresMs } = page.read(slot)
    if (version === LONG.version) return this.long.delete(key)
    return { value: this.#pool.copy(value), version, expiresMs }
  }

  #writable(page: EntryPage): EntryPage {
    if (page.generation === this.#generation) return page
    const copy = page.copy(this.#generation)
    this.pages.set(copy.bound, copy)
    return copy
  }

  #addPage(bound: RawKey): EntryPage {
    const page = new EntryPage(this.#generation, bound)
    this.pages.set(bound, page)
    return page
  }

  /** Moves the first half of a page to a new page; nearly all of it if keys arrive in ascending order. */
  #split(page: EntryPage, isAppend: boolean): void {
    const count = isAppend ? page.count - 1 : page.count >> 1
    page.moveTo(this.#addPage(page.key(count - 1)), 0, 0, count)
  }

  /** Evens out a full page with a neighbour. Returns whether a neighbour had room. */
  #share(page: EntryPage): boolean {
    const pair = this.#withNeighbour(page, SHARE_BYTES_MAX)
    if (pair === undefined) return false
    const [left, right] = pair
    const excess = Math.abs(left.usedBytes - right.usedBytes) / 2
    if (left.usedBytes > right.usedBytes) {
      let start = left.count
      while (left.usedBytes - left.bytesBefore(start - 1) <= excess) start--
      left.moveTo(right, 0, start, left.count)
    } else {
      let end = 0
      while (right.bytesBefore(end + 1) <= excess) end++
      right.moveTo(left, left.count, 0, end)
    }
    this.pages.delete(left.bound)
    left.bound = left.key(left.count - 1)
    this.pages.set(left.bound, left)
    return true
  }

  /** Joins a page with a neighbour if both fit with room to spare. Only the sole page of a map is ever empty. */
  #mergeIfSparse(page: EntryPage): void {
    if (page.usedBytes > PAGE_BYTES / 2) return
    const pair = this.#withNeighbour(
      page,
      page.count === 0 ? PAGE_BYTES : SHARE_BYTES_MAX - page.usedBytes,
    )
    if (pair === undefined) return
    const [left, right] = pair
    left.moveTo(right, 0, 0, left.count)
    this.pages.delete(left.bound)
  }

  /** A page and a neighbour of at most `bytesMax`, writable and in key order. */
  #withNeighbour(page: EntryPage, bytesMax: number): readonly [EntryPage, EntryPage] | undefined {
    const previous = pageBefore(this.pages, page)
    if (previous !== undefined && previous.usedBytes <= bytesMax)
      return [this.#writable(previous), page]
    const next = pageAfter(this.pages, page)
    return next !== undefined && next.usedBytes <= bytesMax
      ? [page, this.#writable(next)]
      : undefined
  }
}

function readEntry(long: OrderedView<Stored>, page: EntryPage, slot: number, key: RawKey): Stored {
  const stored = page.read(slot)
  return stored.version === LONG.version ? (long.get(key) as Stored) : stored
}

function pageBefore(pages: TreeView<EntryPage>, page: EntryPage): EntryPage | undefined {
  let previous: EntryPage | undefined
  pages.scanReverse('', page.bound, (_, found) => {
    previous = found
    return false
  })
  return previous
}

function pageAfter(pages: TreeView<EntryPage>, page: EntryPage): EntryPage | undefined {
  return page.bound === LAST_BOUND ? undefined : pages.ceiling(after(page))
}

/** The least key above the bound of a page. */
function after(page: EntryPage): RawKey {
  return `${page.bound}\0`
}
