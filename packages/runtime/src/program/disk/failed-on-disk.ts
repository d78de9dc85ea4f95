// Tracks the records on disk whose migration has failed. Each such record has a row in the index
// table `derived`. Only their count and one example, for status reports, are kept in memory.
import type { FailedRecord, FailedRecords } from '../store/records/failed-records.ts'
import type { StoredRecord } from '../store/records/record.ts'
import { MARK } from './disk-members.ts'
import type { DiskMembers } from './disk-members.ts'
import { rawOf } from './row-keys.ts'

/** The key prefix of these rows in the table `derived`. */
const FAILED = 'f'

export class FailedOnDisk implements FailedRecords {
  size = 0
  example: FailedRecord | undefined
  readonly #members: DiskMembers
  readonly #recordOf: (key: string) => StoredRecord | undefined
  /**
   * The key of the previous example. It is set from the removal of that example until the search
   * for a replacement begins.
   */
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

  /** Initializes this object from the rows that an earlier process has written. */
  open(size: number): Promise<void> {
    this.size = size
    return this.#search([''])
  }

  /**
   * Starts a search for another example, if the current example was removed. Call this after each
   * change to a record.
   */
  replaceExample(): Promise<void> | undefined {
    const removed = this.#removed
    this.#removed = undefined
    // Search from the removed key first. The background migration repairs records in key order, so
    // a search from the first key would have to skip all the rows that it has deleted.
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
