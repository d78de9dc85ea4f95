// A sorted set of strings. It consists of short arrays, so that a change moves few elements however large the set is.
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

  /** The keys that are not less than `first`. The set must not change during the iteration. */
  *from(first: string): Generator<string> {
    for (let [index, at] = this.#find(first); index < this.#chunks.length; index++, at = 0)
      yield* (this.#chunks[index] as string[]).slice(at)
  }

  /** The chunk that a key belongs in, and its position there. */
  #find(key: string): [number, number] {
    const index = Math.max(
      0,
      countLeading(this.#chunks, (chunk) => (chunk[0] as string) <= key) - 1,
    )
    return [index, countLeading(this.#chunks[index] ?? [], (each) => each < key)]
  }
}

/** A binary search for the number of items that match, all of which must come first. */
function countLeading<T>(items: readonly T[], matches: (item: T) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (matches(items[middle] as T)) low = middle + 1
    else high = middle
  }
  return low
}
