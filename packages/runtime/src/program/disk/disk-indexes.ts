// Keeps the secondary indexes of a shard in the database. Each index is a table, which is committed
// together with the records, and the root lists each table with the progress of its build.
//
// A host commits only the indexes that it maintains. A release or a definition without an index
// therefore writes a root without that index, and a table that has missed a change is never used again.
import { DELETED_KEYS_MAX } from '../../disk/checked-database.ts'
import { sortable } from '../../disk/key-encoding.ts'
import type { Program } from '../program.ts'
import type { IndexRows, IndexStorage } from '../store/indexes/index-rows.ts'
import { migrationCodeOf } from '../store/records/record-migration.ts'
import { IndexTable } from './index-table.ts'
import type { RowsContext, SavedRows } from './index-table.ts'

/** The caches of a shard's indexes take at most this part of its cache, and each at most these bytes. */
const CACHE = { ratio: 1 / 4, bytesMax: 1_048_576 }
/**
 * Each commit writes the pending keys. An index with more, as during a fast import of old records,
 * is left out of the root, so a restart at that moment builds it again.
 */
const PENDING_MAX = { keys: 4_096, length: 262_144 }
/** Deleting takes disk space until a compaction, so one follows after this many steps. */
const DELETIONS_PER_COMPACTION = 64

interface Identity {
  readonly signature: string
  /** The code of the migrations, on which the entries of old records depend. */
  readonly code: string
  readonly id: string
}

export interface SavedIndex extends Identity, SavedRows {}

export interface IndexesContext extends RowsContext, Omit<IndexStorage, 'open'> {
  readonly program: Program
  /** The indexes of the commit that this process has started from; `undefined` for a new generation. */
  readonly saved: readonly SavedIndex[] | undefined
}

export class DiskIndexes implements IndexStorage {
  readonly #context: IndexesContext
  readonly #open: (readonly [Identity, IndexTable])[] = []
  #mayHaveUnused: boolean

  constructor(context: IndexesContext) {
    this.#context = context
    this.#mayHaveUnused = context.saved !== undefined
  }

  get cacheBytes(): number {
    return this.#open.reduce((sum, [, rows]) => sum + rows.cache.bytes, 0)
  }

  /** Whether the commit that this process has started from lists an index that is no longer used. */
  get hasDropped(): boolean {
    const isOpen = ({ id }: Identity): boolean => this.#open.some(([open]) => open.id === id)
    return this.#context.saved?.every(isOpen) === false
  }

  open(signature: string, hasOldRecords: boolean): IndexRows {
    const context = this.#context
    const code = migrationCodeOf(context.program)
    const saved = context.saved?.find(
      (one) => one.signature === signature && (one.code === code || !hasOldRecords),
    )
    // A new id is unique, because the batch that writes under it increases the count of batches.
    const id =
      saved?.id ?? sortable(context.members.generation.batches) + sortable(this.#open.length)
    const cacheBytesMax = (): number =>
      Math.min(CACHE.bytesMax, (CACHE.ratio * context.cacheBytesMax()) / this.#open.length)
    const rows = new IndexTable({ ...context, cacheBytesMax }, this.#prefixOf(id), saved)
    this.#open.push([{ signature, code, id }, rows])
    return rows
  }

  canSave(): boolean {
    return this.#context.canSave()
  }

  isSpaceLow(): boolean {
    return this.#context.isSpaceLow()
  }

  save(records: number, isComplete: boolean): Promise<void> | undefined {
    return this.#context.save(records, isComplete)
  }

  /** Returns the list for the root, or `undefined` if it would be empty. */
  describe(): readonly SavedIndex[] | undefined {
    const saved = this.#open
      .filter(([, { pending }]) => pending.size <= PENDING_MAX.keys)
      .map(([identity, rows]) => ({ ...identity, ...rows.save() }))
      .filter(({ pending }) => pending.join('').length <= PENDING_MAX.length)
    return saved.length > 0 ? saved : undefined
  }

  /**
   * Deletes the tables that earlier processes have left, in the background. If {@link hasDropped},
   * a commit must come first, so that no root lists those tables.
   */
  deleteUnused(): void {
    if (!this.#mayHaveUnused) return
    this.#mayHaveUnused = false
    const { prefix } = this.#context.members.generation
    let start = `${prefix}x`
    for (const kept of this.#open.map(([{ id }]) => this.#prefixOf(id)).sort()) {
      this.#delete(start, kept)
      start = `${kept}~`
    }
    this.#delete(start, `${prefix}y`)
  }

  /** Deletes in steps, so that the shard can close meanwhile. The next start then does the rest. */
  #delete(start: string, end: string): void {
    const { storage } = this.#context.members
    const { database } = storage
    let [from, compactedTo, steps] = [start, start, 0]
    storage.cleanUp(async () => {
      const keys = await database.keys(from, end, DELETED_KEYS_MAX)
      if (keys.length === 0 && from === start) return false
      if (keys.length > 0) await database.write(keys.map((key) => ({ type: 'del', key })))
      const hasMore = keys.length === DELETED_KEYS_MAX
      // A space precedes every character of a key.
      from = hasMore ? `${keys.at(-1)} ` : end
      if (hasMore && ++steps % DELETIONS_PER_COMPACTION !== 0) return true
      database.compact(compactedTo, from).catch(() => undefined)
      compactedTo = from
      return hasMore
    })
  }

  #prefixOf(id: string): string {
    return `${this.#context.members.generation.prefix}x${id}/`
  }
}
