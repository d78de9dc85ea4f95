// A reshard copies a store's data from old shards to new shards. After an interruption, it uses
// these checksums to find the data that it must still copy.
//
// An item is a record, or a row of the tables in which a shard stores data about its callers. Each
// item is assigned to a bucket by its id. The checksums of the items are summed per bucket, once
// over the old shards and once over the new shards. A bucket whose two sums differ is copied again.
import { isContainer } from '../../../json/values.ts'

/**
 * The number of buckets. If a few items among a million have changed, their buckets hold at most a
 * few percent of all items, and only those buckets are copied again.
 */
const BUCKETS = 16_384

/** The bucket of a record's key, or of a row's id. */
export function bucketOf(id: string): number {
  return new ItemDigest(id).bucket
}

/**
 * A 64-bit checksum of one item. Calls to the store are blocked until all items have been hashed,
 * so the checksum must be fast. It is therefore not cryptographic, and reads values without
 * serializing them.
 */
export class ItemDigest {
  readonly bucket: number
  /** The approximate number of characters hashed so far. */
  length = 0
  #low = 0x011c_9dc5
  #high = 0x2545_f491

  constructor(id: string) {
    this.#addText(id, 0)
    this.bucket = (this.#low >>> 0) % BUCKETS
  }

  /** The bucket and the checksum, in the format that {@link BucketSums} reads. */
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

  /**
   * First hashes one 32-bit number that combines `type` with the length of `text`. Then hashes the
   * text, two characters at a time.
   */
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

/** Finds the buckets in which two sets of items differ, using constant memory. */
export class BucketSums {
  readonly #low = new Int32Array(BUCKETS)
  readonly #high = new Int32Array(BUCKETS)

  /**
   * Adds an item's checksum, given as `ItemDigest.text`, to its bucket. Pass the sign 1 for one set
   * and -1 for the other, so that equal items cancel out.
   */
  add(text: string, sign: 1 | -1): void {
    const [bucket = 0, low = 0, high = 0] = text.split(',').map(Number)
    this.#low[bucket] = (this.#low[bucket] ?? 0) + sign * low
    this.#high[bucket] = (this.#high[bucket] ?? 0) + sign * high
  }

  differing(): number[] {
    return [...this.#low.keys()].filter((at) => this.#low[at] !== 0 || this.#high[at] !== 0)
  }
}
