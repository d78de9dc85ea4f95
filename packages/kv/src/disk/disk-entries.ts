// The entries of a shard as rows of a table: version, expiry time, and the value or the number of a long value.
import { ByteReader, ByteWriter, QuorateError, assert } from '@quorate/core'
import type { DiskCaptures, Lookup, OrderedView, Table, Visit } from '@quorate/runtime/internal'
import type { RawKey } from '../key.ts'
import type { KeyRange } from '../machine/key-range.ts'
import type { CapturedEntries, EntryMap } from '../machine/keyspace.ts'
import { StoredOnDisk, storedOf, valueLength } from '../machine/stored.ts'
import type { Stored, ValueRecords } from '../machine/stored.ts'
import type { CachedEntries, EntryCache } from './entry-cache.ts'
import type { LongValues } from './long-values.ts'
import { TableWindow } from './table-window.ts'
import type { WindowOptions } from './table-window.ts'
import { WrittenKeys } from './written-keys.ts'

/** A longer value has a record of its own. Part of the format. */
const INLINE_BYTES_MAX = 512
/** The memory of a cached entry besides its key and value, roughly. */
const CACHED_BYTES = 400

const writer = new ByteWriter(1_024)

/** What {@link DiskEntries.withRange} loads. */
export interface RangeLoad extends WindowOptions {
  /** The bytes of values that the scan will read. Default: none. */
  readonly valueBytes?: number
}

interface LoadedRange {
  readonly window: TableWindow
  readonly values: ValueRecords
  isExhausted: boolean
}

/** The entries of a generation. They can be scanned only within {@link DiskEntries.withRange}, or once captured. */
export class DiskEntries implements EntryMap {
  size: number
  /** Set while a restore adds keys, all of which are new: `set` then does not look for a previous entry. */
  isFilling = false
  /** Called when an entry is replaced or deleted. */
  onReplaced: ((key: RawKey, before: Stored) => void) | undefined
  readonly table: Table
  readonly values: LongValues
  readonly captures: DiskCaptures
  readonly #cache: EntryCache
  readonly #cached: CachedEntries
  /** Unknown if the generation was opened with keys. */
  readonly #written: WrittenKeys | undefined
  #loaded: LoadedRange | undefined

  constructor(
    table: Table,
    values: LongValues,
    captures: DiskCaptures,
    cache: EntryCache,
    size: number,
  ) {
    this.table = table
    this.values = values
    this.captures = captures
    this.#cache = cache
    this.#cached = cache.join()
    this.size = size
    if (size === 0) this.#written = new WrittenKeys()
  }

  get(key: RawKey): Stored | undefined {
    const stored = this.peek(key)
    if (this.#cached.young.get(key) !== undefined) return stored
    const bytes = stored instanceof StoredOnDisk ? 0 : valueLength(stored)
    this.#cache.add(this.#cached, key, stored ?? null, CACHED_BYTES + key.length + bytes)
    return stored
  }

  set(key: RawKey, stored: Stored): Stored | undefined {
    const before = this.isFilling ? undefined : this.#replace(key, stored)
    this.#preserve(key, before)
    this.table.set(key, this.#encode(stored), before !== undefined)
    if (before === undefined) {
      this.size++
      this.#written?.add(key)
    }
    return before
  }

  delete(key: RawKey): Stored | undefined {
    const before = this.#replace(key, undefined)
    if (before === undefined) return undefined
    this.#preserve(key, before)
    this.table.set(key, undefined, true)
    this.size--
    return before
  }

  /**
   * What a command or query reads from the database for a key that was not used recently. That includes a long value,
   * which the history needs even if it is replaced.
   */
  lookupOf(key: RawKey): Lookup | undefined {
    const { young, old } = this.#cached
    if (young.has(key) || old.has(key) || this.#written?.mayHave(key) === false) return undefined
    return this.table.lookupOf(key, (row) => {
      const stored = decode(row, this.values)
      return stored instanceof StoredOnDisk
        ? this.values.lookupOf(stored.id, stored.length)
        : undefined
    })
  }

  /**
   * Loads `count` entries of a range and calls `use`, which may scan that range. If the scan needs more entries, the
   * result is discarded and `use` is called again with twice as many.
   */
  async withRange<T>(options: RangeLoad, count: number, use: () => T): Promise<T> {
    const window = new TableWindow(this.table, options)
    try {
      for (let wanted = count; ; wanted *= 2) {
        await window.load(wanted)
        const ids = this.#firstLongValues(window, options)
        const values = ids.length === 0 ? this.values : await this.values.prefetch(ids)
        const loaded = (this.#loaded = { window, values, isExhausted: false })
        const result = use()
        this.#loaded = undefined
        if (!loaded.isExhausted || window.rest === undefined) return result
      }
    } finally {
      this.#loaded = undefined
      window.close()
    }
  }

  scan(from: RawKey, to: RawKey | undefined, visit: Visit<Stored>): void {
    this.#scan('scan', { start: from, end: to }, visit)
  }

  scanReverse(from: RawKey, to: RawKey | undefined, visit: Visit<Stored>): void {
    this.#scan('scanReverse', { start: from, end: to }, visit)
  }

  capture(): CapturedEntries {
    const capture = this.captures.open(this.table, this.values.endKey)
    const values = this.values.capture()
    let scans = 0
    let isReleased = false
    const closeIfUnused = (): void => {
      if (isReleased && scans === 0) capture.release()
    }
    return {
      size: this.size,
      async scan(from, end, visit) {
        if (isReleased)
          throw new QuorateError('COMPACTED', 'the state of the shard is no longer held')
        scans++
        try {
          for (let start = from; end === undefined || start < end;) {
            const { rows, range } = await capture.rows.pageFrom(start)
            if (!visitRows(rows, 'scan', { start, end }, values, visit) || range.end === undefined)
              return
            start = range.end
          }
        } finally {
          scans--
          closeIfUnused()
        }
      },
      release() {
        isReleased = true
        closeIfUnused()
      },
    }
  }

  /** Frees its part of the cache. */
  close(): void {
    this.#cache.leave(this.#cached)
  }

  #scan(direction: Direction, range: KeyRange, visit: Visit<Stored>): void {
    const loaded = this.#loaded
    assert(loaded !== undefined, 'a range on disk is loaded before it is scanned')
    loaded.isExhausted = visitRows(loaded.window.rows, direction, range, loaded.values, visit)
  }

  #firstLongValues(window: TableWindow, { range, reverse, valueBytes = 0 }: RangeLoad): number[] {
    const ids: number[] = []
    if (valueBytes === 0 || this.values.nextId === 0) return ids
    let left = valueBytes
    visitRows(window.rows, reverse ? 'scanReverse' : 'scan', range, this.values, (_key, stored) => {
      left -= valueLength(stored)
      if (left >= 0 && stored instanceof StoredOnDisk) ids.push(stored.id)
      return left > 0
    })
    return ids
  }

  /** The row of an entry, valid until the next call. A new long value is stored. */
  #encode(stored: Stored): Uint8Array {
    const length = valueLength(stored)
    writer.reset()
    writer.varint(stored.version)
    writer.varint(stored.expiresMs)
    writer.varint(length)
    if (length <= INLINE_BYTES_MAX) writer.raw(stored.value)
    else writer.varint(stored instanceof StoredOnDisk ? stored.id : this.values.add(stored.value))
    return writer.view()
  }

  #preserve(key: RawKey, before: Stored | undefined): void {
    for (const { rows } of this.captures.all) rows.preserve(key, before && this.#encode(before))
  }

  /** Reads an entry without caching it. */
  peek(key: RawKey): Stored | undefined {
    if (this.#written?.mayHave(key) === false) return undefined
    const { young, old } = this.#cached
    const cached = young.has(key) ? young.get(key) : old.get(key)
    if (cached !== undefined) return cached ?? undefined
    const row = this.#loaded?.window.rows.get(key) ?? this.table.get(key)
    const stored = row && decode(row, this.values)
    // An unwritten row shares its buffer with others, which the cache and the history must not keep.
    return stored === undefined || stored instanceof StoredOnDisk
      ? stored
      : storedOf(stored.value, stored.version, stored.expiresMs)
  }

  #replace(key: RawKey, after: Stored | undefined): Stored | undefined {
    const before = this.peek(key)
    const { young, old } = this.#cached
    old.delete(key)
    // A recently written key is not preloaded: a get finds it in LevelDB's write buffer, at no cost.
    if (!this.table.preloads) young.delete(key)
    else if (young.has(key)) young.set(key, undefined)
    else this.#cache.add(this.#cached, key, undefined, CACHED_BYTES + key.length)
    if (before !== undefined) this.onReplaced?.(key, before)
    // A new TTL keeps the record of the value.
    if (before instanceof StoredOnDisk && !(after instanceof StoredOnDisk)) {
      this.values.free(before.id, before.length)
    }
    return before
  }
}

type Direction = 'scan' | 'scanReverse'

/** Returns whether `visit` wants more entries. */
function visitRows(
  rows: OrderedView<Uint8Array>,
  direction: Direction,
  { start, end }: KeyRange,
  values: ValueRecords,
  visit: Visit<Stored>,
): boolean {
  let wantsMore = true
  rows[direction](start, end, (key, row) => (wantsMore = visit(key, decode(row, values))))
  return wantsMore
}

function decode(row: Uint8Array, values: ValueRecords): Stored {
  const reader = new ByteReader(row)
  const [version, expiresMs, length] = [reader.varint(), reader.varint(), reader.varint()]
  return length <= INLINE_BYTES_MAX
    ? { value: reader.raw(length), version, expiresMs }
    : new StoredOnDisk(values, reader.varint(), length, version, expiresMs)
}
