// The entries of one secondary index in a table of the database. Each entry is the key of a row
// without a value. Reads go through a cache of ranges.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { MaybePromise } from '@quorate/core'
import type { RawKey } from '../../disk/key-range.ts'
import { READ_ROWS_MAX, Table } from '../../disk/table.ts'
import { ENTRY_BYTES, firstKeys } from '../store/indexes/index-rows.ts'
import type { EntryRange, IndexRows } from '../store/indexes/index-rows.ts'
import type { DiskMembers } from './disk-members.ts'
import { EntryCache } from './entry-cache.ts'
import { rawOf } from './row-keys.ts'
import { SLOW_MS, compactIfSlow } from './slow-ranges.ts'

const NO_BYTES = /* @__PURE__ */ new Uint8Array(0)
/** The prefix of the rows that remember the entries of a migrated copy. It sorts after all entries. */
const COPY = '\u00ff'
/** A read that continues an earlier one loads at least this many entries, since more are likely to be needed. */
const AHEAD_ROWS = 128

/** What the root says about a table. */
export interface SavedRows {
  readonly next?: string | undefined
  readonly scanned: number
  readonly pending: readonly string[]
  readonly size: number
  readonly bytes: number
  /** The number of rows with the prefix {@link COPY}. */
  readonly copies: number
}

export interface RowsContext {
  readonly members: DiskMembers
  cacheBytesMax(): number
  isSpaceLow(): boolean
  /** A monotonic time in milliseconds. */
  now(): number
}

const UNBUILT: SavedRows = { next: '', scanned: 0, pending: [], size: 0, bytes: 0, copies: 0 }

export class IndexTable implements IndexRows {
  readonly isExact: boolean = true
  next: string | undefined
  scanned: number
  readonly pending: Set<string>
  size: number
  bytes: number
  readonly cache: EntryCache
  #copies: number
  readonly #context: RowsContext
  readonly #table: Table

  constructor(context: RowsContext, prefix: string, saved: SavedRows = UNBUILT) {
    this.next = saved.next
    this.scanned = saved.scanned
    this.pending = new Set(saved.pending)
    this.size = saved.size
    this.bytes = saved.bytes
    this.cache = new EntryCache(() => context.cacheBytesMax())
    this.#copies = saved.copies
    this.#context = context
    this.#table = new Table(context.members.storage, { prefix }, 'k')
    context.members.indexTables.push(this.#table)
  }

  save(): SavedRows {
    const { next, scanned, pending, size, bytes } = this
    return { next, scanned, pending: [...pending], size, bytes, copies: this.#copies }
  }

  add(entry: RawKey): void {
    this.#set(entry, true)
  }

  delete(entry: RawKey): void {
    this.#set(entry, false)
  }

  keepCopy(key: string, entries: readonly RawKey[]): void {
    this.#table.set(COPY + rawOf(key), encodeUtf8(JSON.stringify(entries)), false)
    this.#copies++
  }

  takeCopy(key: string): readonly RawKey[] | undefined {
    const row = this.#copies === 0 ? undefined : this.#table.get(COPY + rawOf(key))
    if (row === undefined) return undefined
    this.#table.set(COPY + rawOf(key), undefined, true)
    this.#copies--
    return JSON.parse(decodeUtf8(row)) as RawKey[]
  }

  list(range: EntryRange, reverse: boolean, limit: number): MaybePromise<RawKey[]> {
    this.#context.members.storage.check()
    if (range.start >= range.end) return []
    const { keys, rest } = this.cache.list(range, reverse, limit)
    if (rest === undefined) return keys
    const isContinued = rest.start !== range.start || rest.end !== range.end
    return this.#readMore(keys, rest, reverse, limit, isContinued ? AHEAD_ROWS : 0)
  }

  #set(entry: RawKey, exists: boolean): void {
    const sign = exists ? 1 : -1
    this.#table.set(entry, exists ? NO_BYTES : undefined, !exists)
    this.cache.change(entry, exists)
    this.size += sign
    this.bytes += sign * (ENTRY_BYTES + entry.length)
  }

  /** Adds the entries of a range to `keys`, until there are `limit` keys. */
  async #readMore(
    keys: RawKey[],
    range: EntryRange,
    reverse: boolean,
    limit: number,
    rowsMin: number,
  ): Promise<RawKey[]> {
    // A restore or an import of old records may have come between two reads.
    if (this.#context.members.isReplaced || this.pending.size > 0)
      throw new QuorateError(
        'UNAVAILABLE',
        'the index has become incomplete during the read: retry',
      )
    const wanted = limit - keys.length
    const rows = Math.min(Math.max(wanted, rowsMin), READ_ROWS_MAX)
    const [entries, rest] = await this.#read(range, reverse, rows)
    const all = keys.concat(entries.slice(0, wanted))
    if (all.length === limit || rest === undefined || rest.start >= rest.end) return all
    return this.#readMore(all, rest, reverse, limit, AHEAD_ROWS)
  }

  /** Reads about `rows` entries into the cache, and returns them with the part of the range that is left. */
  async #read(
    { start, end }: EntryRange,
    reverse: boolean,
    rows: number,
  ): Promise<readonly [RawKey[], EntryRange | undefined]> {
    const [context, table] = [this.#context, this.#table]
    const changes: (readonly [RawKey, boolean])[] = []
    const note = (entry: RawKey, row: unknown): void =>
      void changes.push([entry, row !== undefined])
    const beganMs = context.now()
    table.listeners.add(note)
    try {
      const page = await table.read({ start, end }, reverse, rows)
      const rest = page.rest as EntryRange | undefined
      const part = reverse ? { start: rest?.end ?? start, end } : { start, end: rest?.start ?? end }
      const entries = firstKeys(page.rows, part, reverse, Infinity)
      this.cache.add(part, entries, changes)
      if (context.now() - beganMs >= SLOW_MS && !context.isSpaceLow())
        compactIfSlow(context.members, table.startsOf(part), rows, () => context.now())
      return [entries, rest]
    } finally {
      table.listeners.delete(note)
    }
  }
}
