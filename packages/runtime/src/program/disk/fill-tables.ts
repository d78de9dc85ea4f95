// Reads a snapshot into new database tables. Unlike `decodeTree`, which builds the whole state in
// memory, this decodes one record at a time and moves it to the tables.
import { ItemReader } from '../../json/snapshot.ts'
import { emptyLike, isContainer, withoutPrototypes } from '../../json/values.ts'
import type { Container } from '../../json/values.ts'
import { checkSnapshotFormat } from '../state/formats.ts'
import type { StateParts } from '../state/state-storage.ts'
import type { Row } from '../store/callers/caller-tables.ts'
import type { DiskCallers } from './disk-callers.ts'
import type { DiskRecords } from './disk-records.ts'
import { isMember } from './snapshot-rows.ts'

/** Buffered changes are written to the database once they use this much memory. */
export const BUFFERED_BYTES_MAX = 1_048_576

/** The tree and indexes of a state whose records are on disk. */
export interface DiskParts extends StateParts {
  readonly records: DiskRecords
  readonly callers: DiskCallers
}

/**
 * Fills the tables from a snapshot. The last changes stay buffered, and are written by the commit
 * that makes these tables the shard's current state.
 */
export async function fillTables(
  parts: DiskParts,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  const { members } = parts.records
  const { storage, generation } = members
  const [reader, items] = [new ItemReader(), new Items(parts)]
  for await (const chunk of chunks) {
    for (const item of reader.read(chunk)) items.add(...item)
    if (members.changedBytes < BUFFERED_BYTES_MAX) continue
    await storage.writing
    storage.check()
    storage.fill(generation, members.save())
  }
  items.endRow()
  reader.end()
  checkSnapshotFormat(parts.tree.root['format'])
}

/**
 * Rebuilds the state from a snapshot's items, each of which is a depth, a key and a value. Items go
 * into the in-memory tree. As soon as a row (a record or an entry of `CallerTables`) is complete,
 * it is moved from the tree to the tables.
 */
class Items {
  readonly #parts: DiskParts
  /** The object or array that receives the next item of each depth. */
  readonly #parents: unknown[]
  #member = ''
  /** The key of the row that is being read. Items of depth 2 or more belong to this row. */
  #row: string | undefined

  constructor(parts: DiskParts) {
    this.#parts = parts
    this.#parents = [parts.tree.root]
  }

  add(depth: number, key: string, value: unknown): void {
    const { tree } = this.#parts
    if (depth <= 1) this.endRow()
    if (depth === 0) this.#member = key
    if (depth === 0 && key === 'format') checkSnapshotFormat(value)
    const isLarge = isMember(this.#member)
    if (depth === 0 && isContainer(value) && key in tree.root) this.#parents[1] = tree.root[key]
    else if (depth === 0 && isContainer(value) && isLarge) {
      tree.put(tree.root, key, (this.#parents[1] = emptyLike({})))
      for (const id of Object.keys(value)) this.add(1, id, value[id])
    } else {
      const parent = this.#parents[depth] as Container
      tree.put(parent, key, (this.#parents[depth + 1] = withoutPrototypes(value)))
      if (depth === 1 && isLarge) this.#row = key
    }
  }

  endRow(): void {
    const { tree, records, callers } = this.#parts
    const [member, id] = [this.#member, this.#row]
    this.#row = undefined
    if (id === undefined || !isMember(member)) return
    if (member === 'state') return records.adopt(id)
    const table = tree.root[member] as Container
    const row = table[id] as Row
    tree.put(table, id, undefined)
    callers.adopt(member, id, row)
  }
}
