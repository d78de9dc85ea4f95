// The records of a shard whose migration has failed: their number, and one of them for the status.

/** A record whose migration has failed. */
export interface FailedRecord {
  readonly key: string
  readonly error: string
}

export interface FailedRecords {
  readonly size: number
  /** Any one of the records. On disk, it is absent for a moment after the previous example was repaired or deleted. */
  readonly example: FailedRecord | undefined
  /** The key must not be counted yet. */
  add(key: string, error: string): void
  /** The key must be counted. */
  delete(key: string): void
}

export class FailedInMemory implements FailedRecords {
  readonly #errors = new Map<string, string>()

  get size(): number {
    return this.#errors.size
  }

  get example(): FailedRecord | undefined {
    const [first] = this.#errors
    return first && { key: first[0], error: first[1] }
  }

  add(key: string, error: string): void {
    this.#errors.set(key, error)
  }

  delete(key: string): void {
    this.#errors.delete(key)
  }
}
