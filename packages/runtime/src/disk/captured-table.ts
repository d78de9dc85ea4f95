// A table as it was at one time: its current rows, corrected by an undo table with the first before-image of each row
// that has changed since. See ADR 71.
import { holds } from './key-range.ts'
import type { KeyRange, RawKey } from './key-range.ts'
import { orderedMap } from './ordered-map.ts'
import type { Table, TablePage } from './table.ts'
import { READ_ROWS_MAX } from './table.ts'

/** The before-image of an inserted row. No row is empty. */
const ABSENT = /* @__PURE__ */ new Uint8Array(0)
const GAPS_MAX = 256
const PROBE_ROWS = 16

/** The rows of exactly this range. */
interface Page {
  readonly rows: TablePage['rows']
  readonly range: KeyRange
}

/** The last pages of a reader, in which it usually continues. */
interface Position {
  current?: Page
  captured?: Page
}

/** The rows that a table had when this object was created. */
export class CapturedTable {
  readonly undo: Table
  readonly #table: Table
  readonly #position: Position = {}
  /**
   * Ranges without captured rows in which rows are being inserted, least recently used first. Readers skip them: a
   * reader might otherwise never catch up with a bulk load.
   */
  #gaps: KeyRange[] = []
  #inserts = 0
  #isProbing = false
  #isClosed = false

  constructor(table: Table, undo: Table) {
    this.#table = table
    this.undo = undo
  }

  /** Must be called with the previous row at each change of the table. */
  preserve(key: RawKey, before: Uint8Array | undefined): void {
    if (this.undo.get(key) !== undefined) return
    this.undo.set(key, before ?? ABSENT, false)
    if (before !== undefined || ++this.#inserts < READ_ROWS_MAX || this.#isProbing) return
    this.#inserts = 0
    // A failed read has stopped the shard.
    this.#findGap(key).catch(() => undefined)
  }

  /** A page that has the first rows from `start` on, or no rows. It may begin before `start`. */
  pageFrom(start: RawKey): Promise<Page> {
    return this.#read(this.#position, start, READ_ROWS_MAX)
  }

  /** Begins no more reads in the background. */
  close(): void {
    this.#isClosed = true
  }

  async #read(position: Position, start: RawKey, limit: number): Promise<Page> {
    let { current } = position
    if (position.captured && holds(position.captured.range, start)) return position.captured
    const rows = orderedMap<Uint8Array>()
    const gap = this.#gaps.find((range) => holds(range, start))
    if (gap !== undefined) return { rows, range: gap }
    if (current === undefined || !holds(current.range, start))
      current = position.current = await readPage(this.#table, { start, end: undefined }, limit)
    if (this.#isClosed) return { rows, range: { start, end: undefined } }
    // Read second, so that it has every change that `current` shows.
    const undo = await readPage(this.undo, { start, end: current.range.end }, limit)
    if (undo.rows.size === 0) return (position.captured = { rows: current.rows, range: undo.range })
    for (const page of [current, undo]) {
      page.rows.scan(start, undo.range.end, (key, row) => {
        if (row.length === 0) rows.delete(key)
        else rows.set(key, row)
        return true
      })
    }
    return (position.captured = { rows, range: undo.range })
  }

  /** Remembers the range from an inserted key to the next captured one. */
  async #findGap(key: RawKey): Promise<void> {
    this.#isProbing = true
    const end = await this.#nextKey(key)
    const known = this.#gaps.find((gap) => gap.end === end)
    this.#gaps = this.#gaps.filter((gap) => gap !== known).slice(1 - GAPS_MAX)
    this.#gaps.push(known && known.start < key ? known : { start: key, end })
    this.#isProbing = false
  }

  async #nextKey(from: RawKey): Promise<RawKey | undefined> {
    const position: Position = {}
    for (let [start, limit] = [from, PROBE_ROWS]; ; limit = Math.min(4 * limit, READ_ROWS_MAX)) {
      const { rows, range } = await this.#read(position, start, limit)
      const found: RawKey[] = []
      rows.scan(start, range.end, (key) => found.push(key) === 0)
      if (found.length > 0 || range.end === undefined || this.#isClosed) return found[0]
      start = range.end
    }
  }
}

async function readPage(table: Table, range: KeyRange, limit: number): Promise<Page> {
  const { rows, rest } = await table.read(range, false, limit)
  return { rows, range: { start: range.start, end: rest?.start ?? range.end } }
}
