// Lets an interrupted reshard find what its copy still lacks. The records and rows fall into buckets, and a bucket is
// copied again if the sums of its digests differ between the old and the new shards.
import { isContainer } from '../../../json/values.ts'

/** With this many buckets, a few changed items among a million cause only a few percent of the items to be copied again. */
const BUCKETS = 16_384

/** The bucket of a record's key, or of a row's id. */
export function bucketOf(id: string): number {
  return new ItemDigest(id).bucket
}

/**
 * A 64-bit checksum. Calls wait while all data is read, so it must be fast: it is not cryptographic, and does not serialize
 * the values.
 */
export class ItemDigest {
  readonly bucket: number
  /** The number of characters that it has read. */
  length = 0
  #low = 0x011c_9dc5
  #high = 0x2545_f491

  constructor(id: string) {
    this.#addText(id, 0)
    this.bucket = (this.#low >>> 0) % BUCKETS
  }

  /** The text for {@link BucketSums}. */
  get text(): string {
    return `${this.bucket},${this.#low},${this.#high}`
  }

  add(value: unknown): this {
    if (typeof value === 'string') this.#addText(value, 1)
    else if (!isContainer(value)) this.#addText(String(value), 2)
    else {
      const keys = Object.keys(value)
      this.#addText(String(keys.length), Array.isArray(value) ? 3 : 4)
      for (const key of keys) this.add(key).add(value[key])
    }
    return this
  }

  /** Mixes in a word with the type and the length, and then two characters at a time. */
  #addText(text: string, type: number): void {
    const { length } = text
    let low = this.#low
    let high = this.#high
    for (let at = 0, word = (length << 3) | type; ; at += 2) {
      low = Math.imul(low ^ word, 0x9e37_79b1)
      low ^= low >>> 15
      high = Math.imul(high ^ word, 0x85eb_ca77)
      high ^= high >>> 13
      if (at >= length) break
      word = text.charCodeAt(at) | (at + 1 < length ? text.charCodeAt(at + 1) << 16 : 0)
    }
    this.#low = low
    this.#high = high
    this.length += length + 1
  }
}

/** Compares the items of two sides in constant memory. */
export class BucketSums {
  readonly #low = new Int32Array(BUCKETS)
  readonly #high = new Int32Array(BUCKETS)

  /** Counts an item for one side or, with the sign -1, for the other. */
  add(text: string, sign: 1 | -1): void {
    const [bucket = 0, low = 0, high = 0] = text.split(',').map(Number)
    this.#low[bucket] = (this.#low[bucket] ?? 0) + sign * low
    this.#high[bucket] = (this.#high[bucket] ?? 0) + sign * high
  }

  differing(): number[] {
    return [...this.#low.keys()].filter((at) => this.#low[at] !== 0 || this.#high[at] !== 0)
  }
}
