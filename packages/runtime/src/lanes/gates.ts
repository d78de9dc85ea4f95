// Messages that may not leave before what they promise is durable.
import type { Envelope } from '@quorate/core'

// Peers repeat their requests for as long as a disk is full or hangs, and the answers would fill the memory.
const GATHER_MS = 10_000

interface Gate {
  readonly seq: number
  /** When the first message began to wait for this batch. */
  readonly since: number
  readonly envelopes: readonly Envelope[]
}

/** The messages of one replica that wait for its disk. */
export class Gates {
  #gates: Gate[] = []

  /**
   * Holds messages until everything up to `seq` is durable; `seq` never falls. Drops them if others have long been
   * waiting for the same batch: consensus tolerates that.
   */
  hold(seq: number, envelopes: readonly Envelope[], now: number): void {
    const last = this.#gates.at(-1)
    const since = last?.seq === seq ? last.since : now
    if (now - since <= GATHER_MS) this.#gates.push({ seq, since, envelopes })
  }

  /** Everything up to `seq` is durable: sends the messages that waited for it, in order. */
  open(seq: number, send: (envelopes: readonly Envelope[]) => void): void {
    let opened = 0
    for (const gate of this.#gates) {
      if (gate.seq > seq) break
      send(gate.envelopes)
      opened++
    }
    if (opened > 0) this.#gates = this.#gates.slice(opened)
  }

  /** Drops all held messages without sending them. */
  clear(): void {
    this.#gates = []
  }
}
