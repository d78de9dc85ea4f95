// Input that was received but not parsed. Blocking clients send a whole pipeline before they read a reply, so the
// server must keep receiving while replies wait.
import type { PoolShare } from '@quorate/core'

/** Small chunks cost more than their bytes. */
const CHUNK_OVERHEAD_BYTES = 256

/** The unparsed chunks of one connection, in order. */
export class Backlog {
  readonly #share: PoolShare
  readonly #newer: Buffer[] = []
  /** In reverse order. */
  #older: Buffer[] = []
  #bytes = 0

  constructor(share: PoolShare) {
    this.#share = share
  }

  get isEmpty(): boolean {
    return this.#newer.length + this.#older.length === 0
  }

  /** Charges its chunks to the server's limit; if that fails, the connection must not receive more. */
  mayGrow(): boolean {
    const uncharged = this.#bytes - this.#share.amount
    return uncharged === 0 || this.#share.request(uncharged)
  }

  push(chunk: Buffer): void {
    this.#newer.push(chunk)
    this.#bytes += chunk.length + CHUNK_OVERHEAD_BYTES
  }

  shift(): Buffer | undefined {
    if (this.isEmpty) return undefined
    if (this.#older.length === 0) this.#older = this.#newer.splice(0).toReversed()
    const chunk = this.#older.pop() as Buffer
    this.#bytes -= chunk.length + CHUNK_OVERHEAD_BYTES
    if (this.#bytes < this.#share.amount) this.#share.set(this.#bytes)
    return chunk
  }

  clear(): void {
    while (!this.isEmpty) this.shift()
  }
}
