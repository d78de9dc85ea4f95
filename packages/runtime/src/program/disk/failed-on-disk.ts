// Tracks the records on disk whose migration has failed. Each failed record has a row in the
// database table `derived`, which holds indexes. Memory holds only the number of failed records,
// and one of them as an example for status reports.
import type { FailedRecord, FailedRecords } from '../store/records/failed-records.ts'
import type { StoredRecord } from '../store/records/record.ts'
import { MARK } from './disk-members.ts'
import type { DiskMembers } from './disk-members.ts'
import { rawOf } from './row-keys.ts'

/** In the table `derived`, the key prefix of the rows that mark failed records. */
const FAILED = 'f'

export class FailedOnDisk implements FailedRecords {
  size = 0
  example: FailedRecord | undefined
  readonly #members: DiskMembers
  readonly #recordOf: (key: string) => StoredRecord | undefined
  /**
   * The key of the previous example, which `delete` has removed. `replaceExample` starts its search
   * at this key, and clears this field.
   */
  #removed: string | undefined
  /** Counts the searches for an example, so that a search can stop once a newer one has begun. */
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

  /** Sets the number of failed records that are already on disk, and searches for an example. */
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
    // Start at the removed key, and only then search from the beginning. The background migration
    // repairs records in key order and deletes their rows. A search from the beginning would have
    // to skip all those deleted rows.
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
