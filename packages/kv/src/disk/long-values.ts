// Long values as numbered records that never change, so that a key scan reads none and a new TTL copies none.
import type { ValueRecords } from '../machine/stored.ts'
import { CHECKSUM_BYTES, damaged, sealedPut, unsealed } from './checked-database.ts'
import type { KvDatabaseWrite } from './database.ts'
import type { DatabaseSnapshot } from './database-snapshots.ts'
import { sortable } from './key-encoding.ts'
import type { Batch, Generation, Records } from './records.ts'

/** The long values of a generation. */
export class LongValues implements ValueRecords {
  /** The number of the next value. */
  nextId: number
  /** The bytes of the values that were added since the last {@link save}. */
  changedBytes = 0
  /** The bytes of the values that were freed since the last {@link save}. */
  freedBytes = 0
  readonly #records: Records
  readonly #prefix: string
  readonly #staged = new Map<number, KvDatabaseWrite>()
  readonly #unwritten = new Map<number, Uint8Array>()
  #firstUnsaved: number

  constructor(records: Records, generation: Generation, nextId: number) {
    this.#records = records
    this.#prefix = `${generation.prefix}v`
    this.nextId = nextId
    this.#firstUnsaved = nextId
  }

  /** Stores a copy of a value, and returns its number. */
  add(value: Uint8Array): number {
    const write = sealedPut(this.#key(this.nextId), value)
    this.#staged.set(this.nextId, write)
    this.#unwritten.set(this.nextId, write.value.subarray(CHECKSUM_BYTES))
    this.changedBytes += value.length
    return this.nextId++
  }

  /** Deletes a value with the next batch. It stays readable until then. */
  free(id: number, length: number): void {
    if (this.#staged.delete(id)) return
    this.#staged.set(id, { type: 'del', key: this.#key(id) })
    this.freedBytes += length
  }

  read(id: number): Uint8Array {
    return this.#unwritten.get(id) ?? this.#records.read(this.#key(id))
  }

  /** The current values, readable while a snapshot that was opened just now is. */
  capture(snapshot: DatabaseSnapshot): ValueRecords {
    const unwritten = new Map(this.#unwritten)
    const written = (key: string): Uint8Array => {
      const sealed = snapshot.get(key)
      if (sealed === undefined) throw damaged(key, 'is missing')
      return unsealed(key, sealed)
    }
    return { read: (id) => unwritten.get(id) ?? this.#records.guard(() => written(this.#key(id))) }
  }

  /** Adds the changes to a batch. */
  save({ writes, onWritten }: Batch): void {
    for (const write of this.#staged.values()) writes.push(write)
    const [first, end] = [this.#firstUnsaved, this.nextId]
    onWritten.push(() => {
      for (let id = first; id < end; id++) this.#unwritten.delete(id)
    })
    this.#staged.clear()
    this.#firstUnsaved = end
    this.changedBytes = 0
    this.freedBytes = 0
  }

  #key(id: number): string {
    return this.#prefix + sortable(id)
  }
}
