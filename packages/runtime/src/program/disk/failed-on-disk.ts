// The records on disk whose migration has failed. Each has a row in `derived`, and the heap has only a count and an example.
import type { FailedRecord, FailedRecords } from '../store/records/failed-records.ts'
import type { StoredRecord } from '../store/records/record.ts'
import { MARK } from './disk-members.ts'
import type { DiskMembers } from './disk-members.ts'
import { rawOf } from './row-keys.ts'

/** The first letter of the rows. */
const FAILED = 'f'

export class FailedOnDisk implements FailedRecords {
  size = 0
  example: FailedRecord | undefined
  readonly #members: DiskMembers
  readonly #recordOf: (key: string) => StoredRecord | undefined
  /** The key of an example that was removed, until the search for the next example begins. */
  #removed: string | undefined
  /** The number of the latest search. An earlier search stops when it sees a higher number. */
  #searches = 0

  constructor(members: DiskMembers, recordOf: (key: string) => StoredRecord | undefined) {
    this.#members = members
    this.#recordOf = recordOf
  }

  add(key: string, error: string): void {
    this.#members.derived.set(FAILED + rawOf(key), MARK, false)
    this.size++
    this.example ??= { key, error }
  }

  delete(key: string): void {
    this.#members.derived.set(FAILED + rawOf(key), undefined, true)
    this.size--
    if (this.example?.key !== key) return
    this.example = undefined
    this.#removed = key
  }

  /** Opens a generation that is already on disk. */
  open(size: number): Promise<void> {
    this.size = size
    return this.#search([''])
  }

  /** Call it after a change. Begins to search for another example if the change has removed the current one. */
  replaceExample(): Promise<void> | undefined {
    const removed = this.#removed
    this.#removed = undefined
    // Start at the removed key. A sweep repairs records in key order, so a search from the first key would have to skip all
    // the deleted rows.
    return removed === undefined ? undefined : this.#search([removed, ''])
  }

  async #search(firstKeys: readonly string[]): Promise<void> {
    const search = ++this.#searches
    const isOver = (): boolean =>
      this.example !== undefined || this.size === 0 || search !== this.#searches
    for (const first of firstKeys) {
      if (isOver()) return
      for (const key of this.#members.derivedIds(FAILED, first)) {
        if (typeof key !== 'string') await key
        else {
          const failure = this.#recordOf(key)?.failure
          this.example = failure && { key, error: failure.error }
        }
        if (isOver()) return
      }
    }
  }
}
