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
import type { Lookup } from '../../disk/preloader.ts'
import { Batch } from '../../disk/shard-storage.ts'
import type { Generation, ShardStorage } from '../../disk/shard-storage.ts'
import { Table } from '../../disk/table.ts'
import { isInteger } from '../../json/key-index.ts'
import { ignore } from '../../time/waiting.ts'
import type { KeyScan } from '../store/records/record-index.ts'
import { earlier, rawOf, textOf } from './row-keys.ts'
import { idOfRow } from './row-parts.ts'
import { RowsAhead } from './rows-ahead.ts'
import type { RowAhead } from './rows-ahead.ts'
import { LETTERS, decodeRow, encodeRow, snapshotLines } from './snapshot-rows.ts'
import type { Member } from './snapshot-rows.ts'

/** The maximum number of rows that one range read returns. */
const PAGE_ROWS = 512
/** A scan reads this many bytes at once even if it may keep fewer, because each page costs its caller a log entry. */
const PAGE_BYTES_MIN = 16_384
/** The approximate heap that the position of a listed record takes, besides its id. */
const POSITION_BYTES = 100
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

/** The rows that one range read has returned, and the part of the range that is left. */
interface Page {
  readonly rows: readonly (readonly [RawKey, Uint8Array])[]
  readonly rest: KeyRange | undefined
}

interface IdPage extends Pick<Page, 'rest'> {
  readonly ids: readonly string[]
}

export class DiskMembers {
  readonly storage: ShardStorage
  readonly generation: Generation
  /**
   * Indexes that are derived from the members, such as the times at which timers are due and the
   * bytes that each user stores. Each index has its own letter, and all of its keys start with that
   * letter.
   */
  readonly derived: Table
  /** The tables of the secondary indexes; see `disk-indexes.ts`. */
  readonly indexTables: Table[] = []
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
  /** The rows of records that scans have read. */
  readonly ahead: RowsAhead = new RowsAhead()
  /** The positions of the records that were listed last. */
  readonly listed: RowsAhead = new RowsAhead()
  /** The limit on each page of {@link ahead} and {@link listed}. */
  aheadBytesMax: () => number = () => 0
  readonly #keys: Table
  readonly #rows: Table

  constructor(storage: ShardStorage, generation: Generation, added: number) {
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
    const indexes = this.indexTables.reduce((sum, table) => sum + table.changedBytes, 0)
    return tables + indexes + this.captures.changedBytes
  }

  /**
   * Reads the value of an id. A command that runs too long is stopped at an arbitrary instruction,
   * possibly inside this method. That is safe, because this method changes no state.
   */
  read(member: Member, id: string): Found | undefined {
    const stored = this.readRow(member, id)
    if (stored === undefined) return undefined
    const { position, row } = stored
    return { position, value: decodeRow(row)[1], bytes: row.length }
  }

  /** Like {@link read}, without parsing the value. */
  readRow(member: Member, id: string): Required<RowAhead> | undefined {
    this.#checkCurrent()
    const known = member === 'state' ? (this.ahead.get(id) ?? this.listed.get(id)) : undefined
    if (known?.row !== undefined) return known as Required<RowAhead>
    const position = known?.position ?? this.#positionOf(member, id)
    if (position === undefined) return undefined
    const row = this.#rows.get(position)
    if (row !== undefined && idOfRow(row) === id) return { position, row }
    throw this.storage.fail(damaged(position, 'is missing'))
  }

  /** What {@link read} would read from the database for a record. */
  lookupOf(id: string): Lookup | undefined {
    const known = this.ahead.get(id) ?? this.listed.get(id)
    if (known !== undefined) return known.row ? undefined : this.#rows.lookupOf(known.position)
    return this.#keys.lookupOf(keyOf('state', id), (entry) =>
      this.#rows.lookupOf(positionIn(entry)),
    )
  }

  /**
   * Reads ahead the rows of `count` records, beginning with that of `id`. Returns `undefined` if
   * that record is absent or needs no read.
   */
  readFrom(id: string, count: number): Promise<unknown> | undefined {
    const start = this.ahead.get(id) === undefined ? this.#positionOf('state', id) : undefined
    return start === undefined
      ? undefined
      : this.#rowPage({ ...rangeOf(LETTERS.state), start }, count)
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

  /** Writes a value at a position, and returns the size of its row in bytes. For `item`, see {@link encodeRow}. */
  write(position: RawKey, id: string, value: unknown, hadRow: boolean, item?: string): number {
    const row = encodeRow(id, value, item)
    this.#forget(id)
    this.#setRow(position, row, hadRow)
    return row.length
  }

  remove(member: Member, id: string, position: RawKey, hadRow: boolean): void {
    this.#forget(id)
    this.#keys.set(keyOf(member, id), undefined, true)
    if (hadRow) this.#setRow(position, undefined, true)
  }

  /** Scans all ids of a member in sorted order. */
  ids(member: Member): KeyScan {
    return scanOf(rangeOf(LETTERS[member]), (range) => this.#idPage(this.#keys, range, PAGE_ROWS))
  }

  /**
   * Scans the ids of the records in the order of their rows, and reads those rows ahead. The scan
   * begins at the position `first`, and ends with the rows before that position. It leaves out the
   * non-integer ids that are added after this call.
   */
  *idsInRowOrder(first: RawKey = LETTERS.state): KeyScan {
    const read = (range: KeyRange): Promise<IdPage> => this.#rowPage(range, PAGE_ROWS)
    yield* scanOf({ start: first, end: `${LETTERS.state}n${sortable(this.added)}` }, read)
    if (first > LETTERS.state) yield* scanOf({ start: LETTERS.state, end: first }, read)
  }

  /** Scans the listed ids of the records in sorted order, starting at `first`. */
  listedIds(first: string, pageRows: number): KeyScan {
    const whole = { ...rangeOf(LETTERS.state), start: keyOf('state', first) }
    return scanOf(whole, (range) => this.#listedPage(range, pageRows, false))
  }

  /** Scans the listed ids that have `prefix` and precede `before`, in descending order. */
  reversedIds(prefix: string, before: string | undefined, pageRows: number): KeyScan {
    const { start, end } = rangeOf(keyOf('state', prefix))
    const bound = before === undefined ? undefined : keyOf('state', before)
    const whole = { start, end: earlier(end, bound) }
    return scanOf(whole, (range) => this.#listedPage(range, pageRows, true))
  }

  /**
   * Scans the index in `derived` whose keys start with `letter`, in sorted order and starting at
   * `first`. The scan yields the keys without that letter.
   */
  derivedIds(letter: string, first: string = ''): KeyScan {
    const whole = { ...rangeOf(letter), start: letter + rawOf(first) }
    return scanOf(whole, (range) => this.#idPage(this.derived, range, PAGE_ROWS))
  }

  /**
   * Reads a page of rows from `derived`, beginning at `start`. The first letter of `start` selects
   * the index.
   */
  async derivedPage(start: RawKey): Promise<{ rows: Page['rows']; rest: RawKey | undefined }> {
    const range = { ...rangeOf(start.slice(0, 1)), start }
    const { rows, rest } = await this.#page(this.derived, range, PAGE_ROWS)
    return { rows, rest: rest?.start }
  }

  /** Moves the buffered changes into a write batch. */
  save(): Batch {
    const batch = new Batch()
    for (const table of [this.#keys, this.#rows, this.derived, ...this.indexTables])
      table.save(batch)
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

  #positionOf(member: Member, id: string): RawKey | undefined {
    const entry = this.#keys.get(keyOf(member, id))
    return entry && positionIn(entry)
  }

  async #idPage(table: Table, range: KeyRange, limit: number): Promise<IdPage> {
    const { rows, rest } = await this.#page(table, range, limit)
    return { ids: rows.map(([key]) => textOf(key.slice(1))), rest }
  }

  #listedPage(range: KeyRange, limit: number, reverse: boolean): Promise<IdPage> {
    return this.listed.fill(async (add) => {
      const { rows, rest } = await this.#page(this.#keys, range, limit, reverse)
      const ids: string[] = []
      let room = this.aheadBytesMax()
      for (const [key, entry] of rows) {
        if (entry[0] !== LISTED.charCodeAt(0)) continue
        const id = textOf(key.slice(1))
        ids.push(id)
        if ((room -= POSITION_BYTES + id.length) > 0) add(id, { position: positionIn(entry) })
      }
      return { ids, rest }
    })
  }

  #rowPage(range: KeyRange, limit: number): Promise<IdPage> {
    return this.ahead.fill(async (add) => {
      const bytesMax = this.aheadBytesMax()
      const readBytes = Math.max(PAGE_BYTES_MIN, bytesMax)
      const { rows, rest } = await this.#page(this.#rows, range, limit, false, readBytes)
      // A read ends only after the row that exceeds its limit, which may be huge.
      let room = 2 * bytesMax
      const ids = rows.map(([position, row]) => {
        const id = idOfRow(row)
        if ((room -= row.length) > 0) add(id, { position, row })
        return id
      })
      return { ids, rest }
    })
  }

  async #page(
    table: Table,
    range: KeyRange,
    limit: number,
    reverse: boolean = false,
    bytesMax?: number,
  ): Promise<Page> {
    this.#checkCurrent()
    const page = await table.read(range, reverse, limit, bytesMax)
    const rows: (readonly [RawKey, Uint8Array])[] = []
    page.rows.scan('', undefined, (key, row) => rows.push([key, row]) > 0)
    return { rows: reverse ? rows.reverse() : rows, rest: page.rest }
  }

  #forget(id: string): void {
    this.ahead.forget(id)
    this.listed.forget(id)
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

function* scanOf(range: KeyRange, read: (range: KeyRange) => Promise<IdPage>): KeyScan {
  for (let left: KeyRange | undefined = range; left !== undefined;) {
    let page = undefined as IdPage | undefined
    const reading = read(left).then((arrived) => void (page = arrived))
    // The loop below yields this promise until the page has arrived. The caller may never await
    // the promise, so add a handler that prevents an unhandled rejection.
    reading.catch(ignore)
    while (page === undefined) yield reading
    yield* page.ids
    left = page.rest
  }
}

function positionIn(entry: Uint8Array): RawKey {
  return decodeUtf8(entry).slice(1)
}

function keyOf(member: Member, id: string): RawKey {
  return LETTERS[member] + rawOf(id)
}

function rangeOf(letter: string): KeyRange {
  return { start: letter, end: `${letter}\xff` }
}
