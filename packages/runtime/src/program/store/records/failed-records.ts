// Tracks a shard's failed records, which are the records that could not be migrated. Status reports
// show their count and one example.

export interface FailedRecord {
  readonly key: string
  readonly error: string
}

export interface FailedRecords {
  readonly size: number
  /**
   * An arbitrary failed record. If the records are on disk, this is briefly `undefined` after the
   * previous example has been repaired or deleted.
   */
  readonly example: FailedRecord | undefined
  /** Adds a failed record. Its key must not already be in the set. */
  add(key: string, error: string): void
  /** Removes a failed record. Its key must be in the set. */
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
