// The states of a shard at recent `tick` commands, kept while its replicas are compared: all of them apply
// the same one, so they can be compared there while writes go on.
import type { Clock, Timer } from '@quorate/core'
import type { CapturedBlocks } from './snapshot.ts'

/**
 * The epoch of a `tick` that is for expiry: any number of them can follow that of a comparison, so no state is kept for
 * them. No release checks the epoch of a `tick`.
 */
export const UNMARKED_EPOCH = 0

const MARKS_MAX = 8
/** A comparison that has not asked for a state by then has ended. */
const KEEP_MS = 600_000

/** The states at some positions of a log. */
export class Marks {
  readonly #states = new Map<number, CapturedBlocks>()
  /** One for each comparison that has not asked for its state yet, the oldest first. */
  readonly #timers: Timer[] = []

  /** Keeps the states at the next `tick` commands. */
  keep(clock: Clock): void {
    this.#timers.push(clock.setTimer(KEEP_MS, () => this.#end(this.#timers.shift())))
  }

  /** Keeps none any more. */
  drop(): void {
    for (const timer of this.#timers.splice(0)) timer.cancel()
    for (const state of this.#states.values()) state.release()
    this.#states.clear()
  }

  /** A `tick` was applied at a revision; `snapshot` gives the state as it is now. */
  passed(revision: number, snapshot: () => CapturedBlocks): void {
    if (this.#timers.length === 0) return
    this.#states.set(revision, snapshot())
    const [oldest] = this.#states.keys()
    if (this.#states.size <= MARKS_MAX || oldest === undefined) return
    this.#states.get(oldest)?.release()
    this.#states.delete(oldest)
  }

  /** The state at a revision, which is kept no longer; `undefined`: it was not kept. */
  take(revision: number): CapturedBlocks | undefined {
    const state = this.#states.get(revision)
    this.#states.delete(revision)
    // The newest, so that later comparisons do not prolong the time of an abandoned one.
    this.#end(this.#timers.pop())
    return state
  }

  /** Ends one comparison; the others still need their states. */
  #end(timer: Timer | undefined): void {
    timer?.cancel()
    if (this.#timers.length === 0) this.drop()
  }
}
