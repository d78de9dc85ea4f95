// Proves that a key is absent without reading the database. LevelDB has Bloom filters of its own, but a miss still
// waits for its mutex, and repeated misses trigger compactions.
import type { RawKey } from '../key.ts'

/** 256 KiB. About 0.04 % of absent keys pass the filter at 100,000 keys, and 60 % at a million. */
const BITS = 2_097_152
const HASHES = 5

/** A superset of the keys that were written to an empty table. It is not stored, so it ends with a restart. */
export class WrittenKeys {
  /** Rules out ascending keys, as in a split, even when the filter is full. */
  #greatest: RawKey = ''
  /** A Bloom filter. */
  #filter: Uint8Array | undefined

  add(key: RawKey): void {
    if (key > this.#greatest) this.#greatest = key
    const filter = (this.#filter ??= new Uint8Array(BITS / 8))
    const hash = hashOf(key)
    for (let round = 0; round < HASHES; round++) {
      const bit = bitOf(hash, round)
      filter[bit >>> 3] = (filter[bit >>> 3] as number) | (1 << (bit & 7))
    }
  }

  /** False only if the key was never added. */
  mayHave(key: RawKey): boolean {
    if (this.#filter === undefined || key > this.#greatest) return false
    const hash = hashOf(key)
    for (let round = 0; round < HASHES; round++) {
      const bit = bitOf(hash, round)
      if (((this.#filter[bit >>> 3] as number) & (1 << (bit & 7))) === 0) return false
    }
    return true
  }
}

/** The hashes of `@quorate/ring` would need a copy of the key as bytes. */
function hashOf(key: RawKey): number {
  let hash = key.length
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x9e_37_79_b1)
    hash ^= hash >>> 15
  }
  return hash
}

function bitOf(hash: number, round: number): number {
  return (hash + round * ((hash >>> 15) | 1)) & (BITS - 1)
}
