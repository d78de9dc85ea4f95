// Stores the large parts of a shard's state in a database: the records, the receipts (responses
// saved under idempotency keys) and the charges (bytes stored by each user). These parts are called
// members, because each is a top-level property of the shard's JSON state. Each member maps ids to
// values. The id of a record is the key under which the application stores it.
//
// A `DiskMembers` object holds one generation, which is one complete copy of the members. A restore
// writes a new generation beside the current one.
//
// A row is one entry of a database table. The table `#rows` stores each value under a database key
// called its position, and the table `#keys` maps each id to that position. Positions sort in the
// order in which a snapshot lists the values. That is the order of `Object.keys`: first the integer
// ids in ascending order, and then the other ids in insertion order.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import { damaged } from '../../disk/checked-database.ts'
import { DiskCaptures } from '../../disk/disk-captures.ts'
import { sortable } from '../../disk/key-encoding.ts'
import type { KeyRange, RawKey } from '../../disk/key-range.ts'
import { Batch } from '../../disk/records.ts'
import type { Generation, Records } from '../../disk/records.ts'
import { Table } from '../../disk/table.ts'
import { isInteger } from '../../json/key-index.ts'
import { ignore } from '../../time/waiting.ts'
import type { KeyScan } from '../store/records/record-index.ts'
import { rawOf, textOf } from './row-keys.ts'
import { LETTERS, decodeRow, encodeRow, snapshotLines } from './snapshot-rows.ts'
import type { Member } from './snapshot-rows.ts'

/** The maximum number of rows that one range read returns. */
const PAGE_ROWS = 512
/** A placeholder value for rows of the table `derived` that need only a key. */
export const MARK: Uint8Array = /* @__PURE__ */ Uint8Array.of(46)
/**
 * The prefixes of the values in `#keys`. Each value is a prefix followed by a position. `UNLISTED`
 * marks the id of a deleted record that is kept only to hold its tasks. All other ids are `LISTED`.
 */
const [LISTED, UNLISTED] = ['+', '-']

/** A value that was read from the database, with its position. */
export interface Found {
  readonly position: RawKey
  readonly value: unknown
  /** The size of the stored row. */
  readonly bytes: number
}

/** The rows that one range read has returned, and the database key at which to continue. */
interface Page {
  readonly rows: readonly (readonly [RawKey, Uint8Array])[]
  readonly rest: RawKey | undefined
}

export class DiskMembers {
  readonly storage: Records
  readonly generation: Generation
  /**
   * Indexes that are derived from the members, such as the times at which timers are due and the
   * bytes that each user stores. Each index has its own letter, and all of its keys start with that
   * letter.
   */
  readonly derived: Table
  readonly captures: DiskCaptures
  /**
   * The number of non-integer ids that were ever added. It determines the position of the next such
   * id.
   */
  added: number
  /**
   * Set once another generation has been committed. This generation is then being deleted, and only
   * snapshots that are already open may still read it.
   */
  isReplaced = false
  readonly #keys: Table
  readonly #rows: Table

  constructor(storage: Records, generation: Generation, added: number) {
    this.storage = storage
    this.generation = generation
    this.added = added
    this.#keys = new Table(storage, generation, 'k')
    this.#rows = new Table(storage, generation, 'r')
    this.derived = new Table(storage, generation, 'd')
    this.captures = new DiskCaptures(storage, generation)
  }

  /** The approximate memory used by the changes that are buffered since the last {@link save}. */
  get changedBytes(): number {
    const tables = this.#keys.changedBytes + this.#rows.changedBytes + this.derived.changedBytes
    return tables + this.captures.changedBytes
  }

  /**
   * Reads the value of an id. A command that runs too long is stopped at an arbitrary instruction,
   * possibly inside this method. That is safe, because this method changes nothing.
   */
  read(member: Member, id: string): Found | undefined {
    this.#checkCurrent()
    const entry = this.#keys.get(keyOf(member, id))
    if (entry === undefined) return undefined
    const position = decodeUtf8(entry).slice(1)
    const row = this.#rows.get(position)
    const [stored, value] = row === undefined ? [] : decodeRow(row)
    if (row === undefined || stored !== id) throw this.storage.fail(damaged(position, 'is missing'))
    return { position, value, bytes: row.length }
  }

  /**
   * Stores the position of an id and whether the id is listed, and returns the position. Pass an
   * existing position as `known`. Otherwise this method assigns a new position.
   */
  place(member: Member, id: string, known: RawKey | undefined, isListed: boolean): RawKey {
    const position =
      known ??
      LETTERS[member] + (isInteger(id) ? `i${sortable(Number(id))}` : `n${sortable(this.added++)}`)
    const entry = encodeUtf8((isListed ? LISTED : UNLISTED) + position)
    this.#keys.set(keyOf(member, id), entry, known !== undefined)
    return position
  }

  /** Writes a value at a position, and returns the size of its row in bytes. */
  write(position: RawKey, id: string, value: unknown, hadRow: boolean): number {
    const row = encodeRow(id, value)
    this.#setRow(position, row, hadRow)
    return row.length
  }

  remove(member: Member, id: string, position: RawKey, hadRow: boolean): void {
    this.#keys.set(keyOf(member, id), undefined, true)
    if (hadRow) this.#setRow(position, undefined, true)
  }

  /** Scans all ids of a member in sorted order. */
  ids(member: Member): KeyScan {
    return this.#scan(this.#keys, rangeOf(LETTERS[member]), PAGE_ROWS, () => true)
  }

  /** Scans the listed ids of the records in sorted order, starting at `first`. */
  listedIds(first: string, pageRows: number): KeyScan {
    const range = { ...rangeOf(LETTERS.state), start: keyOf('state', first) }
    return this.#scan(this.#keys, range, pageRows, (entry) => entry[0] === LISTED.charCodeAt(0))
  }

  /**
   * Scans the index in `derived` whose keys start with `letter`, in sorted order and starting at
   * `first`. The scan yields the keys without that letter.
   */
  derivedIds(letter: string, first: string = ''): KeyScan {
    const range = { ...rangeOf(letter), start: letter + rawOf(first) }
    return this.#scan(this.derived, range, PAGE_ROWS, () => true)
  }

  /**
   * Reads a page of rows from `derived`, beginning at `start`. The first letter of `start` selects
   * the index.
   */
  derivedPage(start: RawKey): Promise<Page> {
    return this.#page(this.derived, { ...rangeOf(start.slice(0, 1)), start }, PAGE_ROWS)
  }

  /** Moves the buffered changes into a write batch. */
  save(): Batch {
    const batch = new Batch()
    for (const table of [this.#keys, this.#rows, this.derived]) table.save(batch)
    this.captures.save(batch)
    return batch
  }

  /**
   * Returns the lines of a snapshot of the shard. `saved` supplies the small parts of the state,
   * and the database supplies the members. The snapshot shows the members as they are at the time
   * of this call, even if they change before the lines are read.
   */
  snapshot(saved: object): AsyncIterable<Uint8Array> {
    return snapshotLines(saved, this.captures.open(this.#rows, ''))
  }

  *#scan(
    table: Table,
    range: KeyRange,
    pageRows: number,
    isWanted: (row: Uint8Array) => boolean,
  ): KeyScan {
    for (let start: RawKey | undefined = range.start; start !== undefined;) {
      let page = undefined as Page | undefined
      const reading = this.#page(table, { ...range, start }, pageRows).then((read) => {
        page = read
      })
      // The loop below yields this promise until the page has arrived. The caller may never await
      // the promise, so add a handler that prevents an unhandled rejection.
      reading.catch(ignore)
      while (page === undefined) yield reading
      for (const [key, row] of page.rows) if (isWanted(row)) yield textOf(key.slice(1))
      start = page.rest
    }
  }

  async #page(table: Table, range: KeyRange, limit: number): Promise<Page> {
    this.#checkCurrent()
    const page = await table.read(range, false, limit)
    const rows: (readonly [RawKey, Uint8Array])[] = []
    page.rows.scan('', undefined, (key, row) => rows.push([key, row]) > 0)
    return { rows, rest: page.rest?.start }
  }

  #setRow(position: RawKey, row: Uint8Array | undefined, hadRow: boolean): void {
    const { all } = this.captures
    const before = hadRow && all.length > 0 ? this.#rows.get(position) : undefined
    for (const { rows } of all) rows.preserve(position, before)
    this.#rows.set(position, row, hadRow)
  }

  /**
   * Throws if this generation has been replaced. The rows of a replaced generation may be partly
   * deleted. A read would mistake that for corruption, and stop the replica.
   */
  #checkCurrent(): void {
    if (!this.isReplaced) return
    throw new QuorateError('UNAVAILABLE', 'the records were replaced during the read: retry')
  }
}

function keyOf(member: Member, id: string): RawKey {
  return LETTERS[member] + rawOf(id)
}

function rangeOf(letter: string): KeyRange {
  return { start: letter, end: `${letter}\xff` }
}
