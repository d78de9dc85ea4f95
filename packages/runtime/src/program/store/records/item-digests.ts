// Lets an interrupted reshard find what its copy still lacks. The records and rows fall into buckets, and a bucket is
// copied again if the sums of its digests differ between the old and the new shards.

/** A few changed items among a million select a few percent of them. */
const BUCKETS = 16_384

/** The bucket of a record's key, or of a row's id. */
export function bucketOf(id: string): number {
  return digestOf(id)[0] % BUCKETS
}

/** A checksum of 64 bits, in two halves. It is not cryptographic, because clients wait while all data is read. */
export function digestOf(text: string): readonly [number, number] {
  let [low, high] = [0x811c_9dc5 ^ text.length, 0x2545_f491]
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    low = Math.imul(low ^ code, 0x9e37_79b1)
    low ^= low >>> 15
    high = Math.imul(high ^ code, 0x85eb_ca77)
    high ^= high >>> 13
  }
  return [Math.imul(low, 0xc2b2_ae3d) >>> 0, Math.imul(high, 0x27d4_eb2f) >>> 0]
}

/** Compares the items of two sides in constant memory. */
export class BucketSums {
  readonly #low = new Int32Array(BUCKETS)
  readonly #high = new Int32Array(BUCKETS)

  /** The text that stands for an item. */
  static textOf(id: string, content: string): string {
    return `${bucketOf(id)},${digestOf(content).join()}`
  }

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
