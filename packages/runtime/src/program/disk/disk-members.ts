// One generation of the large members of a shard's tree, in a database: records, receipts and charges.
//
// One table has their rows in the order of a snapshot, which is that of `Object.keys`: integers ascending, and then the other
// keys as they were added. Another table finds the position of a key.
import { QuorateError, assert, decodeUtf8, encodeUtf8 } from '@quorate/core'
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

/** The most rows that one range read returns. */
const PAGE_ROWS = 512
/** The placeholder value for a row of `derived` that has all its information in its key. */
export const MARK: Uint8Array = /* @__PURE__ */ Uint8Array.of(46)
/**
 * No call can store a longer id, but any call can look one up. Such lookups must not reach the key encoding, which has a
 * limit.
 */
const ID_LENGTH_MAX = 8_192
/** The first character of a position in `keys`: whether the key exists, or has a record only for its tasks. */
const [LISTED, UNLISTED] = ['+', '-']

/** A stored member. */
export interface Found {
  readonly position: RawKey
  readonly value: unknown
  /** The length of its row. */
  readonly bytes: number
}

/** A page of rows, and the key at which the next page starts. */
interface Page {
  readonly rows: readonly (readonly [RawKey, Uint8Array])[]
  readonly rest: RawKey | undefined
}

export class DiskMembers {
  readonly storage: Records
  readonly generation: Generation
  /** Data derived from the rows, such as due times and the bytes of each user. Each kind of row has its own first letter. */
  readonly derived: Table
  readonly captures: DiskCaptures
  /** The number of non-integer keys that were ever added. It determines the position of the next such key. */
  added: number
  /** Set once another generation is committed. This one is then being deleted, and only its captures may be read. */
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

  /** The memory of the changes since the last {@link save}, roughly. */
  get changedBytes(): number {
    const tables = this.#keys.changedBytes + this.#rows.changedBytes + this.derived.changedBytes
    return tables + this.captures.changedBytes
  }

  /** Reads a stored member. This changes nothing, so a time limit may stop it at any point. */
  read(member: Member, id: string): Found | undefined {
    this.#checkCurrent()
    const entry = id.length > ID_LENGTH_MAX ? undefined : this.#keys.get(keyOf(member, id))
    if (entry === undefined) return undefined
    const position = decodeUtf8(entry).slice(1)
    const row = this.#rows.get(position)
    const [stored, value] = row === undefined ? [] : decodeRow(row)
    if (row === undefined || stored !== id) throw this.storage.fail(damaged(position, 'is missing'))
    return { position, value, bytes: row.length }
  }

  /** Gives a key a position unless it has one, and records whether listings show it. */
  place(member: Member, id: string, known: RawKey | undefined, isListed: boolean): RawKey {
    assert(id.length <= ID_LENGTH_MAX, 'the keys of records and callers have limits')
    const position =
      known ??
      LETTERS[member] + (isInteger(id) ? `i${sortable(Number(id))}` : `n${sortable(this.added++)}`)
    const entry = encodeUtf8((isListed ? LISTED : UNLISTED) + position)
    this.#keys.set(keyOf(member, id), entry, known !== undefined)
    return position
  }

  /** Returns the length of the row. */
  write(position: RawKey, id: string, value: unknown, hadRow: boolean): number {
    const row = encodeRow(id, value)
    this.#setRow(position, row, hadRow)
    return row.length
  }

  remove(member: Member, id: string, position: RawKey, hadRow: boolean): void {
    this.#keys.set(keyOf(member, id), undefined, true)
    if (hadRow) this.#setRow(position, undefined, true)
  }

  /** The keys of a member, in order. */
  ids(member: Member): KeyScan {
    return this.#scan(this.#keys, rangeOf(LETTERS[member]), PAGE_ROWS, () => true)
  }

  /** The keys that exist, in order from `first` on. */
  listedIds(first: string, pageRows: number): KeyScan {
    const range = {
      ...rangeOf(LETTERS.state),
      start: keyOf('state', first.slice(0, ID_LENGTH_MAX)),
    }
    return this.#scan(this.#keys, range, pageRows, (entry) => entry[0] === LISTED.charCodeAt(0))
  }

  /** The strings that follow a letter in the keys of `derived`, in order from `first` on. */
  derivedIds(letter: string, first: string = ''): KeyScan {
    const range = { ...rangeOf(letter), start: letter + rawOf(first) }
    return this.#scan(this.derived, range, PAGE_ROWS, () => true)
  }

  /** A page of the rows of `derived` from `start` on that have the same first letter as `start`. */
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

  /** The lines of a snapshot whose large members are the current rows, however late it is read. */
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
      // A caller that does not await the promise gets the same promise again at its next step.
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

  /** Refuses reads of a replaced generation. Its partly deleted rows would look like corruption, which stops the replica. */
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
