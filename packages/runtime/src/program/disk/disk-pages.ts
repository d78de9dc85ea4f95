// During a restore, a shard's backup is uploaded to the shard in chunks called pages. This file
// keeps those pages in the database, because together they can be as large as the shard.
//
// Each upload has a new number, which is part of the keys of its pages. A later upload therefore
// never overwrites the pages of an earlier upload.
//
// The state that the shard commits to the database includes the number of pages received. Each page
// is written before the commit that counts it, so no counted page is missing after a crash.
import { sealedPut } from '../../disk/checked-database.ts'
import { sortable } from '../../disk/key-encoding.ts'
import type { ShardStorage } from '../../disk/shard-storage.ts'
import type { StagedPages } from '../state/state-storage.ts'

export class DiskPages implements StagedPages {
  readonly number: number
  length: number
  readonly #storage: ShardStorage

  constructor(storage: ShardStorage, number: number, length: number) {
    this.#storage = storage
    this.number = number
    this.length = length
  }

  async set(page: number, bytes: Uint8Array): Promise<void> {
    const storage = this.#storage
    // Despite its name, `readRange` suits this write. It stops the shard if the write fails, and it
    // keeps the storage from closing until the write has ended.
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

/**
 * Deletes the pages of each upload whose number is below `before`. By default, deletes all pages.
 */
export function deletePages(
  storage: Pick<ShardStorage, 'database' | 'prefix'>,
  before?: number,
): Promise<void> {
  const prefix = pagesPrefix(storage)
  return storage.database.purge(prefix, prefix + (before === undefined ? '~' : sortable(before)))
}

/**
 * Returns the key prefix of a shard's pages. It lies outside the shard's own prefix, because a
 * commit deletes everything under the shard's prefix except the current tables.
 */
function pagesPrefix({ prefix }: Pick<ShardStorage, 'prefix'>): string {
  return `staged/${prefix}`
}
