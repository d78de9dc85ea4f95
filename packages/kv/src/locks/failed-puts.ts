// The puts of a lease that got no answer, in bounded memory. Such a put may be applied at any later time, so none
// is ever ruled out: a doubt ends the lease, whereas a wrong "no" would let its key expire unnoticed.
import { crc32c } from '@quorate/core'
import type { RawKey } from '../key.ts'

/** Most puts that are told from the writes of other callers. */
const PUTS_MAX = 4_096

/** Failed puts that may have been applied or may still be, also after a later put or delete of their key. */
export class FailedPuts {
  /** The checksums of their values. */
  readonly #checksums = new Map<RawKey, Set<number>>()
  #size = 0
  #hasOverflowed = false

  add(key: RawKey, value: Uint8Array): void {
    if (this.mayHaveWritten(key, value)) return
    if (this.#size === PUTS_MAX) {
      this.#hasOverflowed = true
      return
    }
    this.#checksums.set(key, (this.#checksums.get(key) ?? new Set<number>()).add(crc32c(value)))
    this.#size++
  }

  /** Whether one of them may be of this key. */
  mayConcern(key: RawKey): boolean {
    return this.#hasOverflowed || this.#checksums.has(key)
  }

  /** Whether one of them may be of this key and value. */
  mayHaveWritten(key: RawKey, value: Uint8Array): boolean {
    return this.#hasOverflowed || this.#checksums.get(key)?.has(crc32c(value)) === true
  }
}
