// One end of a range of a table, loaded into memory and kept current. The database iterates asynchronously; through a
// window the state machine scans synchronously, with the same code as in memory.
import { READ_ROWS_MAX, orderedMap } from '@quorate/runtime/internal'
import type { OrderedMap, Table } from '@quorate/runtime/internal'
import type { RawKey } from '../key.ts'
import { holds } from '../machine/key-range.ts'
import type { KeyRange } from '../machine/key-range.ts'

/** Which rows a window shows. */
export interface WindowOptions {
  readonly range: KeyRange
  /** Whether it begins at the end of the range. */
  readonly reverse?: boolean
  /** Default: every key. */
  readonly accepts?: (key: RawKey) => boolean
}

/** The first or last rows of a range. */
export class TableWindow {
  /** The current rows of the range outside of {@link rest}. */
  readonly rows: OrderedMap<Uint8Array> = orderedMap()
  /** The part of the range that is not loaded. */
  rest: KeyRange | undefined
  readonly #table: Table
  readonly #options: WindowOptions
  /** Changes that the read in flight does not see. */
  #missed: Map<RawKey, Uint8Array | undefined> | undefined

  constructor(table: Table, options: WindowOptions) {
    this.#table = table
    this.#options = options
    this.rest = options.range
    table.listeners.add(this.#changed)
  }

  /** Loads until the window has `count` rows or the whole range. Calls must not overlap. */
  async load(count: number): Promise<void> {
    const { reverse = false } = this.#options
    // Deleted and rejected rows use up the limit, so it grows.
    for (let limit = count - this.rows.size; this.rows.size < count; limit *= 2) {
      if (this.rest === undefined || this.#table.isReplaced) return
      const missed = (this.#missed = new Map<RawKey, Uint8Array | undefined>())
      const page = await this.#table.read(this.rest, reverse, Math.min(limit, READ_ROWS_MAX))
      this.#missed = undefined
      this.rest = page.rest
      page.rows.scan('', undefined, (key, value) => {
        this.#changed(key, value)
        return true
      })
      for (const [key, value] of missed) this.#changed(key, value)
    }
  }

  /** Unloads all but the first `count` rows of an ascending window. */
  trim(count: number): void {
    const keys: RawKey[] = []
    this.rows.scan('', undefined, (key) => keys.push(key) > 0)
    const start = keys[count]
    if (start !== undefined) this.rest = { start, end: this.#options.range.end }
    for (const key of keys.slice(count)) this.rows.delete(key)
  }

  /** Stops following the table. */
  close(): void {
    this.#table.listeners.delete(this.#changed)
  }

  readonly #changed = (key: RawKey, value: Uint8Array | undefined): void => {
    if (!holds(this.#options.range, key) || this.#options.accepts?.(key) === false) return
    if (holds(this.rest, key)) this.#missed?.set(key, value)
    else if (value === undefined) this.rows.delete(key)
    else this.rows.set(key, value)
  }
}
