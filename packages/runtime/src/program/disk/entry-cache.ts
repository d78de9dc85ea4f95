// Keeps the ranges of an index on disk that were read recently, each with all of its entries. Every
// change of the index is applied to the cache too, so a cached range stays complete. Reading it
// again needs no database, however many entries have passed through it.
import type { RawKey } from '../../disk/key-range.ts'
import { orderedMap } from '../../disk/ordered-map.ts'
import { EntrySet } from '../store/indexes/index-rows.ts'
import type { EntryRange } from '../store/indexes/index-rows.ts'

/** The heap of a range, besides the characters of its bounds. */
const RANGE_BYTES = 160

export class EntryCache {
  readonly #bytesMax: () => number
  readonly #entries = new EntrySet()
  /** The ranges by their ends. No two ranges overlap or touch. */
  readonly #ranges = orderedMap<EntryRange>()
  /** The same ranges in the order of their last use. */
  readonly #used = new Set<EntryRange>()
  #rangeBytes = 0

  constructor(bytesMax: () => number) {
    this.#bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#entries.bytes + this.#rangeBytes
  }

  /** Lists the cached beginning of a range, or its end. `rest` is the part that must be read from disk, if any. */
  list(
    { start, end }: EntryRange,
    reverse: boolean,
    limit: number,
  ): { readonly keys: RawKey[]; readonly rest: EntryRange | undefined } {
    const known = this.#ranges.ceiling(reverse ? end : `${start}\0`)
    if (known === undefined || (reverse ? known.start >= end : known.start > start))
      return { keys: [], rest: { start, end } }
    this.#used.delete(known)
    this.#used.add(known)
    const [from, to] = [max(start, known.start), min(end, known.end)]
    const keys = this.#entries.list({ start: from, end: to }, reverse, limit)
    const rest = reverse ? { start, end: from } : { start: to, end }
    return { keys, rest: keys.length < limit && rest.start < rest.end ? rest : undefined }
  }

  /**
   * Adds a range that was read from disk.
   *
   * @param entries - all entries that the range had when the read began
   * @param changes - the changes of the index since then, in order
   */
  add(
    range: EntryRange,
    entries: readonly RawKey[],
    changes: readonly (readonly [entry: RawKey, exists: boolean])[],
  ): void {
    let { start, end } = range
    for (let other; (other = this.#ranges.ceiling(start)) !== undefined && other.start <= end;) {
      this.#forget(other)
      start = min(start, other.start)
      end = max(end, other.end)
    }
    const joined = { start, end }
    this.#ranges.set(end, joined)
    this.#used.add(joined)
    this.#rangeBytes += bytesOf(joined)
    for (const entry of entries) this.#entries.add(entry)
    for (const change of changes) this.change(...change)
    this.#trim()
  }

  change(entry: RawKey, exists: boolean): void {
    const known = this.#ranges.ceiling(entry)
    if (known === undefined || entry < known.start || entry === known.end) return
    this.#entries[exists ? 'add' : 'delete'](entry)
    if (exists) this.#trim()
  }

  #trim(): void {
    const bytesMax = this.#bytesMax()
    for (const range of this.#used) {
      if (this.bytes <= bytesMax) return
      this.#forget(range)
      for (const entry of this.#entries.list(range, false, Infinity)) this.#entries.delete(entry)
    }
  }

  #forget(range: EntryRange): void {
    this.#ranges.delete(range.end)
    this.#used.delete(range)
    this.#rangeBytes -= bytesOf(range)
  }
}

function bytesOf({ start, end }: EntryRange): number {
  return RANGE_BYTES + start.length + end.length
}

function min(a: RawKey, b: RawKey): RawKey {
  return a < b ? a : b
}

function max(a: RawKey, b: RawKey): RawKey {
  return a < b ? b : a
}
