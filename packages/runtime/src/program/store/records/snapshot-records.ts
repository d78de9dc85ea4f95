// Extracts the records with a given key prefix from a shard's snapshot, assembling one record at a
// time. The snapshot is a stream of `[depth, key, value]` items; see `json/snapshot.ts`.
import { ItemReader } from '../../../json/snapshot.ts'
import type { Item } from '../../../json/snapshot.ts'
import { withoutPrototypes } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import { documentForCopy } from './record-document.ts'
import type { RecordDocument } from './record-document.ts'
import type { StoredRecord } from './record.ts'

export class SnapshotRecords {
  readonly #prefix: string
  readonly #reader = new ItemReader()
  /** The object or array at each depth of the record that is being assembled. */
  readonly #parents: unknown[] = []
  #open: readonly [key: string, record: StoredRecord] | undefined
  #isInState = false

  constructor(prefix: string) {
    this.#prefix = prefix
  }

  /** Reads the next chunk of the snapshot, and yields the records that it completes. */
  *read(chunk: Uint8Array): Generator<RecordDocument> {
    for (const item of this.#reader.read(chunk)) yield* this.#readItem(item)
  }

  *end(): Generator<RecordDocument> {
    this.#reader.end()
    yield* this.#close()
  }

  *#readItem([depth, key, value]: Item): Generator<RecordDocument> {
    if (depth <= 1) yield* this.#close()
    if (depth === 0) this.#isInState = key === 'state'
    if (!this.#isInState) return
    // The shard's `state` maps keys to records. If it is small, it arrives as one item at depth 0.
    // If it is large, each record arrives as an item at depth 1, and the contents of a large record
    // follow as deeper items.
    if (depth === 0)
      for (const record of Object.entries(value ?? {})) yield* this.#readItem([1, ...record])
    else if (depth === 1 && key.startsWith(this.#prefix))
      this.#open = [key, (this.#parents[2] = withoutPrototypes(value as StoredRecord))]
    else if (this.#open !== undefined)
      this.#parents[depth + 1] = (this.#parents[depth] as Container)[key] = withoutPrototypes(value)
  }

  *#close(): Generator<RecordDocument> {
    if (this.#open?.[1].state !== undefined) yield documentForCopy(...this.#open)
    this.#open = undefined
  }
}
