// Recognises repeated calls of a peer by their numbers. A transport may deliver a frame twice; a
// call must not run twice, or a forwarded proposal would be applied twice.

// The number of words of 32 numbers each, for at least the last 4,096. A peer determines how fast
// its numbers grow, so the cost of each call must not depend on the growth: words are cleared, not
// bits.
const WORDS = 129

/**
 * The calls of one peer on one connection. If a peer sends a number far ahead, only its own later
 * calls with smaller numbers are refused, until its next connection.
 */
export class Arrivals {
  /** The word of the largest number. */
  #last = 0
  /** One bit for each number; the word of a number is at its remainder. */
  readonly #bits = new Uint32Array(WORDS)

  /** Whether a number is new. Numbers that are too old to tell count as known. */
  isNew(id: number): boolean {
    const word = Math.floor(id / 32)
    if (this.#last - word >= WORDS) return false
    for (let at = Math.max(this.#last + 1, word - WORDS + 1); at <= word; at++)
      this.#bits[at % WORDS] = 0
    this.#last = Math.max(this.#last, word)
    const bits = this.#bits[word % WORDS] as number
    const bit = 1 << (id % 32)
    this.#bits[word % WORDS] = bits | bit
    return (bits & bit) === 0
  }
}
