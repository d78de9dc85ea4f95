// Groups the reads of keys that a script has listed, since a loop over them would wait for the store once per key.

/** Most keys of a read, and most bytes of the values that are added to it. */
const KEYS_MAX = 512
const BYTES_MAX = 1_048_576

/** The listed keys that have not been read yet. A scan has no TTLs, so its entries cannot replace the reads. */
export class ReadAhead {
  readonly #sizes = new Map<string, number>()

  add(name: string, valueBytes: number): void {
    this.#sizes.set(name, valueBytes)
  }

  /** Removes keys that are about to be read. If any was listed, returns further keys to read with them. */
  take(wanted: readonly string[]): string[] {
    const names: string[] = []
    if (wanted.filter((name) => this.#sizes.delete(name)).length === 0) return names
    let bytes = 0
    for (const [next, size] of this.#sizes) {
      bytes += size
      if (bytes > BYTES_MAX || wanted.length + names.length >= KEYS_MAX) break
      this.#sizes.delete(next)
      names.push(next)
    }
    return names
  }
}
