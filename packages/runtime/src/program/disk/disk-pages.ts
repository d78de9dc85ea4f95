// Stores the pages of a backup in the database while a shard receives them for a restore. They are
// kept on disk because together they can be as large as the shard.
//
// Each upload of a backup has a new number, which is part of its pages' keys, so a later upload
// never overwrites the pages of an earlier upload. A page is also written before the shard commits
// a state that counts it. After a crash, all pages that the last commit refers to therefore exist.
import { sealedPut } from '../../disk/checked-database.ts'
import { sortable } from '../../disk/key-encoding.ts'
import type { Records } from '../../disk/records.ts'
import type { StagedPages } from '../state/state-storage.ts'

export class DiskPages implements StagedPages {
  readonly number: number
  length: number
  readonly #storage: Records

  constructor(storage: Records, number: number, length: number) {
    this.#storage = storage
    this.number = number
    this.length = length
  }

  async set(page: number, bytes: Uint8Array): Promise<void> {
    const storage = this.#storage
    // `readRange` is used for this write because it stops the shard if the operation fails, and
    // makes closing the storage wait for the operation.
    await storage.readRange(() => storage.database.write([sealedPut(this.#keyOf(page), bytes)]))
    this.length = Math.max(this.length, page + 1)
  }

  get(page: number): Uint8Array {
    return this.#storage.read(this.#keyOf(page))
  }

  #keyOf(page: number): string {
    return `${pagesPrefix(this.#storage)}${sortable(this.number)}/${sortable(page)}`
  }
}

/** Deletes the pages of the uploads numbered below `before`. By default, deletes all pages. */
export function deletePages(
  storage: Pick<Records, 'database' | 'prefix'>,
  before?: number,
): Promise<void> {
  const prefix = pagesPrefix(storage)
  return storage.database.purge(prefix, prefix + (before === undefined ? '~' : sortable(before)))
}

/**
 * Pages are stored outside the shard's own key prefix, because a commit deletes everything under
 * that prefix except the shard's current tables.
 */
function pagesPrefix({ prefix }: Pick<Records, 'prefix'>): string {
  return `staged/${prefix}`
}
