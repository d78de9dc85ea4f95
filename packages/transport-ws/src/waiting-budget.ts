// What all clients of one listener hold in memory together: parts of messages, and answers that they
// have not read. Each has bounds of its own, which thousands of them could use up at once.

/** A client that holds memory. */
export interface Holder {
  /** Ends its connection at once. */
  abort(reason: string): void
}

/** Keeps the sum of what clients hold under a bound. */
export class WaitingBudget {
  readonly #bytesMax: number
  readonly #held = new Map<Holder, number>()
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** A client holds this many bytes now. Over the bound, the one that holds most is disconnected. */
  set(holder: Holder, bytes: number): void {
    this.#bytes += bytes - (this.#held.get(holder) ?? 0)
    if (bytes === 0) this.#held.delete(holder)
    else this.#held.set(holder, bytes)
    while (this.#bytes > this.#bytesMax) this.#abortLargest()
  }

  #abortLargest(): void {
    let largest: Holder | undefined
    let most = 0
    for (const [holder, bytes] of this.#held) {
      if (bytes > most) [largest, most] = [holder, bytes]
    }
    if (largest === undefined) return
    this.set(largest, 0)
    largest.abort('client buffers are full, and this one is the largest')
  }
}
