// The interface through which a secondary index stores its entries, and its implementation in
// memory. `disk/disk-indexes.ts` implements the interface for records on disk.
import type { MaybePromise } from '@quorate/core'
import type { RawKey } from '../../../disk/key-range.ts'
import { orderedMap } from '../../../disk/ordered-map.ts'
import type { OrderedMap, OrderedView } from '../../../disk/ordered-map.ts'

/** The heap of an entry in memory, besides its characters. */
export const ENTRY_BYTES = 64

/** The entries from `start` to just before `end`. */
export interface EntryRange {
  readonly start: RawKey
  readonly end: RawKey
}

/** The entries of one index, and how far its build has come. */
export interface IndexRows {
  /**
   * Whether the build scans the keys in order. If so, the rows hold exactly the entries of the keys
   * that precede `next` and are not pending. Callers must then add only absent entries, and delete
   * only present ones.
   */
  readonly isExact: boolean
  /** The key at which the scan continues, or `undefined` once the scan has ended. */
  next: string | undefined
  /** The number of keys that the scan has found. */
  scanned: number
  /** The keys that wait for `IndexBuilder`: the scan has just found them, or they need a migration. */
  readonly pending: Set<string>
  /** The number of entries. */
  readonly size: number
  /** The estimated heap that the entries take, or would take if they were in memory. */
  readonly bytes: number
  add(entry: RawKey): void
  delete(entry: RawKey): void
  /** Remembers the entries of a record's migrated copy, because a migration may not repeat them. */
  keepCopy(key: string, entries: readonly RawKey[]): void
  /** Returns and forgets what {@link keepCopy} was given for a key. */
  takeCopy(key: string): readonly RawKey[] | undefined
  /** Lists the first `limit` entries of a range, or the last ones in descending order. */
  list(range: EntryRange, reverse: boolean, limit: number): MaybePromise<RawKey[]>
}

/** Where the indexes of one replica are kept. */
export interface IndexStorage {
  /**
   * Returns the rows of an index, which may come from an earlier process.
   *
   * @param signature - equal signatures mean equal entries for records that need no migration
   * @param hasOldRecords - whether the entries also depend on the code of the migrations
   */
  open(signature: string, hasOldRecords: boolean): IndexRows
  /** Whether rows can be saved now. A build must otherwise pause, or its rows would fill the heap. */
  canSave(): boolean
  isSpaceLow(): boolean
  /**
   * Call this after a build has indexed `records` more records, and await the result before the next step.
   *
   * @param isComplete - whether the build has just ended
   */
  save(records: number, isComplete: boolean): Promise<void> | undefined
}

/** Keeps indexes in memory, where each start builds them again. */
export const indexesInMemory: IndexStorage = {
  open: () => new MemoryRows(),
  canSave: () => true,
  isSpaceLow: () => false,
  save: () => undefined,
}

/** A sorted set of entries that estimates its heap. */
export class EntrySet {
  bytes = 0
  readonly #entries: OrderedMap<true> = orderedMap()

  get size(): number {
    return this.#entries.size
  }

  add(entry: RawKey): void {
    if (this.#entries.set(entry, true) === undefined) this.bytes += ENTRY_BYTES + entry.length
  }

  delete(entry: RawKey): void {
    if (this.#entries.delete(entry) !== undefined) this.bytes -= ENTRY_BYTES + entry.length
  }

  list(range: EntryRange, reverse: boolean, limit: number): RawKey[] {
    return firstKeys(this.#entries, range, reverse, limit)
  }
}

class MemoryRows extends EntrySet implements IndexRows {
  readonly isExact = false
  next: string | undefined = ''
  scanned = 0
  readonly pending = new Set<string>()
  readonly #copies = new Map<string, readonly RawKey[]>()

  keepCopy(key: string, entries: readonly RawKey[]): void {
    // A copy has no spare elements, and shares its strings with the entries.
    this.#copies.set(key, entries.slice())
  }

  takeCopy(key: string): readonly RawKey[] | undefined {
    const entries = this.#copies.get(key)
    this.#copies.delete(key)
    return entries
  }
}

/** Lists the first `limit` keys of a range, or the last ones in descending order. `limit` is at least 1. */
export function firstKeys(
  view: OrderedView<unknown>,
  { start, end }: EntryRange,
  reverse: boolean,
  limit: number,
): RawKey[] {
  const keys: RawKey[] = []
  view[reverse ? 'scanReverse' : 'scan'](start, end, (key) => keys.push(key) < limit)
  return keys
}
