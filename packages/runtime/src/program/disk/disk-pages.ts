// The pages that a restore from a backup stages, in a database. They can be as large as the shard.
//
// Each upload has a new number, and writes each page before a root counts it. A replay after a crash therefore finds the
// pages of its root, however far later uploads have come.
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
    // The write goes through `readRange`, so that a failure stops the shard and closing waits for the write.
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

/** Deletes the uploads with a number below `before`, or all uploads without it. */
export function deletePages(
  storage: Pick<Records, 'database' | 'prefix'>,
  before?: number,
): Promise<void> {
  const prefix = pagesPrefix(storage)
  return storage.database.purge(prefix, prefix + (before === undefined ? '~' : sortable(before)))
}

/** Pages are stored outside the shard's own prefix, because a commit deletes everything there except the current generation. */
function pagesPrefix({ prefix }: Pick<Records, 'prefix'>): string {
  return `staged/${prefix}`
}
