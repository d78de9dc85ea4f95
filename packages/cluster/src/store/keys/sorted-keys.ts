// A sorted set of strings. It is stored as a list of short sorted arrays, called chunks, so that an
// insertion or deletion shifts few elements even in a large set.
const CHUNK_KEYS_MAX = 512

export class SortedKeys {
  /** The chunks in ascending order. No chunk is empty. */
  readonly #chunks: string[][] = []

  add(key: string): void {
    const [index, at] = this.#find(key)
    const chunk = (this.#chunks[index] ??= [])
    if (chunk[at] === key) return
    chunk.splice(at, 0, key)
    if (chunk.length > CHUNK_KEYS_MAX)
      this.#chunks.splice(index + 1, 0, chunk.splice(CHUNK_KEYS_MAX / 2))
  }

  delete(key: string): void {
    const [index, at] = this.#find(key)
    const chunk = this.#chunks[index]
    if (chunk?.[at] !== key) return
    if (chunk.length === 1) this.#chunks.splice(index, 1)
    else chunk.splice(at, 1)
  }

  /**
   * Yields the keys that are greater than or equal to `first`, in ascending order. The set must not
   * change during the iteration.
   */
  *from(first: string): Generator<string> {
    for (let [index, at] = this.#find(first); index < this.#chunks.length; index++, at = 0)
      yield* (this.#chunks[index] as string[]).slice(at)
  }

  /** Like {@link from}, for the keys below `end` in descending order. Without `end`, for all keys. */
  *before(end: string | undefined): Generator<string> {
    const [last, count] = end === undefined ? [this.#chunks.length, 0] : this.#find(end)
    for (let index = last; index >= 0; index--)
      yield* (this.#chunks[index] ?? []).slice(0, index === last ? count : undefined).reverse()
  }

  /**
   * Returns the index of the chunk in which a key belongs, and the key's position in that chunk.
   */
  #find(key: string): [number, number] {
    const index = Math.max(
      0,
      countLeading(this.#chunks, (chunk) => (chunk[0] as string) <= key) - 1,
    )
    return [index, countLeading(this.#chunks[index] ?? [], (each) => each < key)]
  }
}

/** Counts the matching items by binary search. All matching items must precede all other items. */
function countLeading<T>(items: readonly T[], matches: (item: T) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (matches(items[middle] as T)) low = middle + 1
    else high = middle
  }
  return low
}
