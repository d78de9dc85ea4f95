// Keeps what range reads have found out about records that are about to be used. Reading one record
// takes four random reads of the database, whereas a range read takes almost none.
//
// Only the latest pages are kept, and each has a limit in bytes. A change of a record removes the
// record from all pages, including those that are still being read, so no page has an outdated row.
import type { RawKey } from '../../disk/key-range.ts'

/** A scan's caller may still use one page while the next is being read. */
const PAGES_MAX = 2

export interface RowAhead {
  readonly position: RawKey
  /** Absent if only the record's key has been read. */
  readonly row?: Uint8Array
}

/** The value is `undefined` if the record has changed since the page's read began. */
type Page = Map<string, RowAhead | undefined>

export class RowsAhead {
  readonly #pages: Page[] = []
  readonly #reading = new Set<Page>()

  get(id: string): RowAhead | undefined {
    for (const page of this.#pages) {
      const found = page.get(id)
      if (found !== undefined) return found
    }
    return undefined
  }

  /** Call this method whenever a record's row changes or is deleted. */
  forget(id: string): void {
    for (const page of this.#pages) page.delete(id)
    for (const page of this.#reading) page.set(id, undefined)
  }

  /** Keeps the rows that `read` passes to `add`. They must be as they were when `read` was called. */
  async fill<T>(read: (add: (id: string, found: RowAhead) => void) => Promise<T>): Promise<T> {
    const page: Page = new Map()
    this.#reading.add(page)
    try {
      const result = await read((id, found) => void (page.has(id) || page.set(id, found)))
      if (this.#pages.unshift(page) > PAGES_MAX) this.#pages.pop()
      return result
    } finally {
      this.#reading.delete(page)
    }
  }
}
