// Counts the records of a load that overwrite an earlier record, in fixed memory. Keys are remembered as 53-bit hashes
// in an open-addressing table. Even with a full table, only about one load in 2,000 counts one record too many.
import { hash } from 'node:crypto'

const KEYS_MAX = 3_000_000

/** The keys that a load has seen. */
export class RepeatedKeys {
  /** The number of keys that had been added before. */
  count = 0
  /** False once a key did not fit: its repeats are missed, so `count` is a lower bound. */
  isExact = true
  readonly #slots: Float64Array
  #free: number

  /** @param keysMax - how many distinct keys are remembered; the default takes 32 MB */
  constructor(keysMax: number = KEYS_MAX) {
    this.#slots = new Float64Array(Math.ceil((keysMax * 4) / 3))
    this.#free = keysMax
  }

  add(key: Uint8Array): void {
    const slots = this.#slots
    // 0 marks an empty slot.
    const digest = Number(hash('sha256', key, 'buffer').readBigUInt64BE() >> 11n) + 1
    let at = digest % slots.length
    while (slots[at] !== 0 && slots[at] !== digest) at = (at + 1) % slots.length
    if (slots[at] === digest) this.count++
    else if (this.#free === 0) this.isExact = false
    else {
      slots[at] = digest
      this.#free--
    }
  }
}
