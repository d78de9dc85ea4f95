// Finds a key that occurs twice among the records of an import, exactly and in bounded memory.
//
// The first keys are kept in a set. Later keys pass a Bloom filter, which never misses a repeated
// key, but can mistake a new key for one. A key that the filter seems to know is only a suspect,
// and the caller settles the suspects by reading its records again. Few imports of under five
// million distinct keys have a suspect, and one of 100 million needs one more reading.

/** The memory of a {@link DistinctKeys}. */
export interface KeyMemory {
  readonly firstBytes: number
  /** A power of two, up to 2^28. The filter is allocated once the first keys have used their bytes. */
  readonly filterBytes: number
  readonly suspectBytes: number
}

const MEMORY: KeyMemory = { firstBytes: 2 ** 23, filterBytes: 2 ** 27, suspectBytes: 2 ** 25 }
const PROBES = 5
/** The estimated heap of a key in a set, without its characters. */
const ENTRY_BYTES = 64

export class DistinctKeys {
  readonly #memory: KeyMemory
  readonly #first = new Set<string>()
  #firstBytes = 0
  #filter: Uint8Array | undefined
  readonly #suspects = new Set<string>()
  #suspectBytes = 0
  #count = 0

  constructor(memory: KeyMemory = MEMORY) {
    this.#memory = memory
  }

  /** Whether {@link settle} must run before the next key is added. */
  get isFull(): boolean {
    return this.#suspectBytes >= this.#memory.suspectBytes
  }

  /** Returns `repeated` or `new` if that is certain. Otherwise {@link settle} will tell. */
  add(key: string): 'new' | 'repeated' | 'suspect' {
    if (this.#first.has(key) || this.#suspects.has(key)) return 'repeated'
    const bytes = ENTRY_BYTES + 2 * key.length
    this.#count++
    if (this.#firstBytes < this.#memory.firstBytes) {
      this.#first.add(key)
      this.#firstBytes += bytes
      return 'new'
    }
    if (!mark((this.#filter ??= new Uint8Array(this.#memory.filterBytes)), key)) return 'new'
    this.#suspects.add(key)
    this.#suspectBytes += bytes
    return 'suspect'
  }

  /**
   * Returns the first record that repeats a suspect's key, and forgets the suspects.
   *
   * @param records - the records from the beginning; they are read only if there is a suspect
   */
  async settle<Item>(
    records: AsyncIterable<Item>,
    keyOf: (record: Item) => string,
  ): Promise<Item | undefined> {
    if (this.#suspects.size === 0) return undefined
    const seen = new Set<string>()
    let left = this.#count
    for await (const record of records) {
      const key = keyOf(record)
      if (seen.has(key)) return record
      if (this.#suspects.delete(key)) seen.add(key)
      if (--left === 0) break
    }
    this.#suspects.clear()
    this.#suspectBytes = 0
    return undefined
  }
}

/** Sets the bits of a key, and returns whether all of them were set already. */
function mark(filter: Uint8Array, key: string): boolean {
  let [bit, stride] = [1, 2]
  for (let at = 0; at < key.length; at++) {
    bit = mixed(bit ^ key.charCodeAt(at))
    stride = mixed(stride + bit)
  }
  let wasSet = true
  for (let probe = 0; probe < PROBES; probe++, bit = (bit + (stride | 1)) | 0) {
    const at = (bit >>> 3) & (filter.length - 1)
    const byte = filter[at] as number
    filter[at] = byte | (1 << (bit & 7))
    wasSet &&= filter[at] === byte
  }
  return wasSet
}

function mixed(value: number): number {
  const product = Math.imul(value ^ (value >>> 16), 0x9e3779b1)
  return Math.imul(product ^ (product >>> 15), 0x2c1b3c6d)
}
