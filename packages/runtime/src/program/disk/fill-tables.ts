// Reads a shard's snapshot into new database tables. The whole state is never in memory at once:
// each record is decoded and then moved to the tables. Its row reuses the JSON of the snapshot.
import { ItemReader } from '../../json/snapshot.ts'
import type { Item } from '../../json/snapshot.ts'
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

/**
 * The parts of a shard's state when its records are on disk: the in-memory JSON tree, the records,
 * and the data about callers.
 */
export interface DiskParts extends StateParts {
  readonly records: DiskRecords
  readonly callers: DiskCallers
}

/**
 * Fills the tables from a snapshot. The last changes are still buffered when this function returns.
 * They are written later, by the commit that makes these tables the shard's current state.
 */
export async function fillTables(
  parts: DiskParts,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  const { members } = parts.records
  const { storage, generation } = members
  const [reader, items] = [new ItemReader(), new Items(parts)]
  for await (const chunk of chunks) {
    for (const [item, json] of reader.readWithJson(chunk)) items.add(item, json)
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
 * Rebuilds the state from a snapshot's items, each of which is a depth, a key and a value. Each
 * item is first added to the in-memory JSON tree. A record, or an entry of `CallerTables`, may
 * consist of several items, and becomes one database row. As soon as all its items have arrived, it
 * is moved from the tree to the tables.
 */
class Items {
  readonly #parts: DiskParts
  /** For each depth, the object or array that receives the next item of that depth. */
  readonly #parents: unknown[]
  #member = ''
  /** The key of the row that is being read. Items of depth 2 or more belong to this row. */
  #row: string | undefined
  /** The JSON of that row's item, if it is known and the row has no other item. */
  #json: string | undefined

  constructor(parts: DiskParts) {
    this.#parts = parts
    this.#parents = [parts.tree.root]
  }

  add([depth, key, value]: Item, json?: string): void {
    const { tree } = this.#parts
    if (depth <= 1) this.endRow()
    if (depth === 0) this.#member = key
    if (depth === 0 && key === 'format') checkSnapshotFormat(value)
    const isLarge = isMember(this.#member)
    if (depth === 0 && isContainer(value) && key in tree.root) this.#parents[1] = tree.root[key]
    else if (depth === 0 && isContainer(value) && isLarge) {
      tree.put(tree.root, key, (this.#parents[1] = emptyLike({})))
      for (const id of Object.keys(value)) this.add([1, id, value[id]])
    } else {
      const parent = this.#parents[depth] as Container
      tree.put(parent, key, (this.#parents[depth + 1] = withoutPrototypes(value)))
      if (depth === 1 && isLarge) this.#row = key
      this.#json = depth === 1 ? json : undefined
    }
  }

  endRow(): void {
    const { tree, records, callers } = this.#parts
    const [member, id] = [this.#member, this.#row]
    this.#row = undefined
    if (id === undefined || !isMember(member)) return
    if (member === 'state') return records.adopt(id, this.#json)
    const table = tree.root[member] as Container
    const row = table[id] as Row
    tree.put(table, id, undefined)
    callers.adopt(member, id, row)
  }
}
