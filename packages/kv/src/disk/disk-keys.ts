// The keys of a shard on disk: a tree of entries, and one of the times at which they expire.
import type { ByteReader, ByteWriter } from '@quorate/core'
import type { KeyRange } from '../machine/key-range.ts'
import { keyspaceOf } from '../machine/keyspace.ts'
import type { Keyspace } from '../machine/keyspace.ts'
import { pagedMap } from '../machine/ordered-map.ts'
import type { PagedMap, SavedTree } from '../machine/ordered-map.ts'
import type { Stored } from '../machine/stored.ts'
import type { PageCache } from './page-cache.ts'
import type { Records } from './records.ts'
import { NO_VALUES, TreePages, storedValues } from './tree-pages.ts'

/** The keys of a shard as its root names them. */
export interface SavedKeys {
  readonly entries: SavedTree
  readonly due: SavedTree
  readonly bytes: number
  readonly mortal: number
}

const NO_TREE: SavedTree = { root: 0, size: 0 }
const NO_KEYS: SavedKeys = { entries: NO_TREE, due: NO_TREE, bytes: 0, mortal: 0 }

/** The two trees of a shard. */
export class DiskKeys {
  readonly keyspace: Keyspace
  readonly #entryPages: TreePages<Stored>
  readonly #duePages: TreePages<true>
  readonly #entries: PagedMap<Stored>
  readonly #due: PagedMap<true>

  constructor(
    records: Records,
    cache: PageCache,
    range: KeyRange | undefined,
    saved: SavedKeys = NO_KEYS,
  ) {
    this.#entryPages = new TreePages(records, storedValues(records), cache)
    this.#duePages = new TreePages(records, NO_VALUES, cache)
    try {
      this.#entries = pagedMap(this.#entryPages, saved.entries)
      this.#due = pagedMap(this.#duePages, saved.due)
    } catch (error) {
      this.close()
      throw error
    }
    this.keyspace = keyspaceOf({ ...saved, entries: this.#entries, due: this.#due }, range)
  }

  /** The memory of what has changed since the last {@link save}, roughly. */
  get changedBytes(): number {
    return this.#entryPages.changedBytes + this.#duePages.changedBytes
  }

  /** Adds records for all that has changed. */
  save(): SavedKeys {
    this.#entryPages.changedBytes = 0
    this.#duePages.changedBytes = 0
    const { bytes, mortal } = this.keyspace
    return { entries: this.#entries.save(), due: this.#due.save(), bytes, mortal }
  }

  close(): void {
    this.#entryPages.close()
    this.#duePages.close()
  }
}

export function writeSavedKeys(writer: ByteWriter, saved: SavedKeys): void {
  const { entries, due, bytes, mortal } = saved
  for (const field of [entries.root, entries.size, due.root, due.size, bytes, mortal]) {
    writer.varint(field)
  }
}

export function readSavedKeys(reader: ByteReader): SavedKeys {
  const entries = { root: reader.varint(), size: reader.varint() }
  const due = { root: reader.varint(), size: reader.varint() }
  return { entries, due, bytes: reader.varint(), mortal: reader.varint() }
}
