// Holds the records of a database that an iterator has read, until a single read takes them.
//
// A held record is always what the database has. A write removes the records that it changes, also from the reads
// that are still running, whose iterators show the database as it was before that write.
import type { KvDatabaseWrite } from './database.ts'

/** A record that no read takes is dropped after between one and two times this many bytes of later records. */
const PRELOADED_BYTES = 4_194_304
/** The memory of a held record besides its key and value, roughly. */
const ROW_BYTES = 200

/** Unverified values by database key; `null`: the key is absent. */
export type FoundRows = Map<string, Uint8Array | null>

/** The approximate memory of a held record. */
export function bytesOfFound(key: string, value: Uint8Array | null): number {
  return ROW_BYTES + key.length + (value?.length ?? 0)
}

export class PreloadedRows {
  #young: FoundRows = new Map()
  #old: FoundRows = new Map()
  #youngBytes = 0
  /** For each running read, the batches that have ended since it began. */
  readonly #overtaking = new Set<(readonly KvDatabaseWrite[])[]>()

  has(key: string): boolean {
    return this.#young.has(key) || this.#old.has(key)
  }

  /** Hands a record over; `undefined` if it is not held. A time limit may stop this method anywhere. */
  take(key: string): Uint8Array | null | undefined {
    const value = (this.#young.has(key) ? this.#young : this.#old).get(key)
    if (value !== undefined) this.#delete(key)
    return value
  }

  /** Must be called at the end of each batch, also of a failed one. Until then, the writer must not read its keys. */
  forget(writes: readonly KvDatabaseWrite[]): void {
    for (const batches of this.#overtaking) batches.push(writes)
    if (this.#young.size + this.#old.size > 0) for (const { key } of writes) this.#delete(key)
  }

  clear(): void {
    this.#young.clear()
    this.#old.clear()
  }

  /** Holds what `read` finds, unless it rejects. It must open its iterator after it was called. */
  async fill(read: () => Promise<FoundRows>): Promise<void> {
    const batches: (readonly KvDatabaseWrite[])[] = []
    this.#overtaking.add(batches)
    try {
      const found = await read()
      for (const writes of batches) for (const { key } of writes) found.delete(key)
      for (const [key, value] of found) this.#add(key, value)
    } finally {
      this.#overtaking.delete(batches)
    }
  }

  #add(key: string, value: Uint8Array | null): void {
    this.#young.set(key, value)
    this.#youngBytes += bytesOfFound(key, value)
    if (this.#youngBytes < PRELOADED_BYTES) return
    this.#old = this.#young
    this.#young = new Map()
    this.#youngBytes = 0
  }

  #delete(key: string): void {
    this.#young.delete(key)
    this.#old.delete(key)
  }
}
