// What `KEYS` has found in a script, so that a loop over these keys does not wait for the store once per key.

/** Most bytes of scanned values that are kept. */
const KEPT_BYTES_MAX = 8_388_608
/** Most keys of a read, and most bytes of the values that are added to it. */
const AHEAD_KEYS_MAX = 512
const AHEAD_BYTES_MAX = 1_048_576

/** Scanned keys that have not been read yet. A scan has no TTLs, so some commands must still read them. */
export class StoreKeysPage {
  readonly #entries = new Map<string, { size: number; value: Uint8Array | undefined }>()
  #keptBytes = 0

  /** Returns how many bytes it has kept. */
  add(name: string, value: Uint8Array): number {
    const size = value.length
    const fits = this.#keptBytes + size <= KEPT_BYTES_MAX
    this.#entries.set(name, { size, value: fits ? value : undefined })
    if (!fits) return 0
    this.#keptBytes += size
    return size
  }

  /** The scanned value of a key, if it was kept. */
  get(name: string): Uint8Array | undefined {
    return this.#entries.get(name)?.value
  }

  /** Removes keys that are about to be read. If any was listed, returns further keys to read with them. */
  take(wanted: readonly string[]): string[] {
    const names: string[] = []
    if (wanted.filter((name) => this.#entries.delete(name)).length === 0) return names
    let bytes = 0
    for (const [name, { size }] of this.#entries) {
      bytes += size
      if (bytes > AHEAD_BYTES_MAX || wanted.length + names.length >= AHEAD_KEYS_MAX) break
      this.#entries.delete(name)
      names.push(name)
    }
    return names
  }
}
