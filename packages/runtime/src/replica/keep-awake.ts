// Keeps a group from hibernating, because the successor of a hibernating leader stays provisional for longer (ADR 110).
//
// A linearizable read counts as activity at a leader of any release, and takes no lease. The reads stop with the last
// holder or its process, so the leader has nothing to remember.
import type { Clock, Timer, Unsubscribe } from '@quorate/core'

export class KeepAwake {
  readonly #clock: Clock
  readonly #intervalMs: number
  readonly #read: () => void
  readonly #holders = new Set<object>()
  #timer: Timer | undefined

  constructor(clock: Clock, intervalMs: number, read: () => void) {
    this.#clock = clock
    this.#intervalMs = intervalMs
    this.#read = read
  }

  hold(): Unsubscribe {
    const holder = {}
    this.#holders.add(holder)
    if (this.#holders.size === 1) this.wake()
    return () => {
      this.#holders.delete(holder)
      if (this.#holders.size === 0) this.close()
    }
  }

  /** Also called if the replica hibernates between two reads, as with a short `hibernateAfterMs` or Paxos's `quorumReads`. */
  wake(): void {
    if (this.#holders.size === 0) return
    this.#timer?.cancel()
    this.#timer = this.#clock.setTimer(this.#intervalMs, () => this.wake())
    this.#read()
  }

  close(): void {
    this.#holders.clear()
    this.#timer?.cancel()
  }
}
