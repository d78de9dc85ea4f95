// Times the writes of a host's storage. One write is timed at a time, which costs the others nothing, and a write that
// never completes shows as soon as one that is merely slow.
import type { Clock } from '@quorate/core'

/** The write latency of one host. */
export class DiskWatch {
  /** For how many rounds the timed write has been pending. Rounds do not pass while the process is paused. */
  pendingRounds = 0
  readonly #clock: Pick<Clock, 'now'>
  readonly #onWrite: () => void
  #begunAtMs: number | undefined
  #totalMs = 0
  #count = 0

  constructor(clock: Pick<Clock, 'now'>, onWrite: () => void) {
    this.#clock = clock
    this.#onWrite = onWrite
  }

  /** The age of the timed write; 0 without one. */
  get pendingMs(): number {
    return this.#begunAtMs === undefined ? 0 : this.#clock.now() - this.#begunAtMs
  }

  /** Called for each write that begins. */
  watch(write: Promise<void>): void {
    if (this.#begunAtMs !== undefined) return
    this.#begunAtMs = this.#clock.now()
    write.then(this.#ended, this.#ended)
    this.#onWrite()
  }

  /** Ends a round, and returns the mean latency of its writes; `undefined` if the storage was idle. */
  endRound(): number | undefined {
    const isPending = this.#begunAtMs !== undefined
    if (isPending) this.pendingRounds++
    if (this.#count === 0) return isPending ? this.pendingMs : undefined
    const meanMs = this.#totalMs / this.#count
    this.#totalMs = this.#count = 0
    return meanMs
  }

  readonly #ended = (): void => {
    this.#totalMs += this.pendingMs
    this.#count++
    this.#begunAtMs = undefined
    this.pendingRounds = 0
  }
}
