// Long values as numbered records that never change, so that a key scan reads none and a new TTL copies none.
import { CHECKSUM_BYTES, sealedPut, sortable, unsealed } from '@quorate/runtime/internal'
import type {
  Batch,
  DiskCaptures,
  Generation,
  KvDatabaseWrite,
  Lookup,
  ShardStorage,
} from '@quorate/runtime/internal'
import type { ValueRecords } from '../machine/stored.ts'

/** A database may keep values of this size in files, which an iterator does not read. */
const UNPRELOADED_BYTES_MIN = 32_768

/** The long values of a generation. */
export class LongValues implements ValueRecords {
  /** The number of the next value. */
  nextId: number
  /** The bytes of the values that were added since the last {@link save}. */
  changedBytes = 0
  /** The bytes of the values that were freed since the last {@link save}. */
  freedBytes = 0
  readonly #records: ShardStorage
  readonly #prefix: string
  readonly #staged = new Map<number, KvDatabaseWrite>()
  /** The lengths of the saved values that were freed since. */
  readonly #freed = new Map<number, number>()
  readonly #unwritten = new Map<number, Uint8Array>()
  #firstUnsaved: number

  constructor(records: ShardStorage, generation: Generation, nextId: number) {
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
    this.#freed.set(id, length)
    this.freedBytes += length
  }

  read(id: number): Uint8Array {
    return this.#unwritten.get(id) ?? this.#records.read(this.#key(id))
  }

  /** What {@link read} would read from the database. */
  lookupOf(id: number, length: number): Lookup | undefined {
    if (this.#unwritten.has(id)) return undefined
    return length < UNPRELOADED_BYTES_MIN ? { keys: [this.#key(id)] } : { keys: [], bytes: length }
  }

  /** All values, of which these are read in advance: hundreds of blocking reads from a disk would stall the host. */
  async prefetch(ids: readonly number[]): Promise<ValueRecords> {
    const records = this.#records
    const keys = ids.map((id) => this.#key(id))
    const found = await records.readRange(() => records.database.getManySealed(keys))
    const fetched = new Map(ids.map((id, at) => [id, found[at]]))
    return {
      read: (id) => {
        const sealed = fetched.get(id)
        return sealed?.length ? records.guard(() => unsealed(this.#key(id), sealed)) : this.read(id)
      },
    }
  }

  /** The keys of all values so far precede this key. */
  get endKey(): string {
    return this.#key(this.nextId)
  }

  /** The current values, readable until a capture that was opened just now is released. */
  capture(): ValueRecords {
    const unwritten = new Map(this.#unwritten)
    return { read: (id) => unwritten.get(id) ?? this.#records.read(this.#key(id)) }
  }

  /** Adds the changes to a batch. */
  save({ writes, onWritten }: Batch, captures: DiskCaptures): void {
    for (const write of this.#staged.values()) writes.push(write)
    for (const [id, length] of this.#freed) writes.push(captures.freeValue(this.#key(id), length))
    const [first, end] = [this.#firstUnsaved, this.nextId]
    onWritten.push(() => {
      for (let id = first; id < end; id++) this.#unwritten.delete(id)
    })
    this.#staged.clear()
    this.#freed.clear()
    this.#firstUnsaved = end
    this.changedBytes = 0
    this.freedBytes = 0
  }

  #key(id: number): string {
    return this.#prefix + sortable(id)
  }
}
