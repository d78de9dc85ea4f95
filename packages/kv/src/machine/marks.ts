// The states of a shard at recent `tick` commands, kept while its replicas are compared: all of them apply
// the same one, so they can be compared there while writes go on.
import type { Clock, Timer } from '@quorate/core'
import type { CapturedBlocks } from './snapshot.ts'

const MARKS_MAX = 8
/** A comparison that has not asked for a state by then has ended. */
const KEEP_MS = 600_000

/** The states at some positions of a log. */
export class Marks {
  readonly #states = new Map<number, CapturedBlocks>()
  #timer: Timer | undefined

  /** Keeps the states at the next `tick` commands. */
  keep(clock: Clock): void {
    this.#timer?.cancel()
    this.#timer = clock.setTimer(KEEP_MS, () => this.drop())
  }

  /** Keeps none any more. */
  drop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    for (const state of this.#states.values()) state.release()
    this.#states.clear()
  }

  /** A `tick` was applied at a revision; `snapshot` gives the state as it is now. */
  passed(revision: number, snapshot: () => CapturedBlocks): void {
    if (this.#timer === undefined) return
    this.#states.set(revision, snapshot())
    const [oldest] = this.#states.keys()
    if (this.#states.size <= MARKS_MAX || oldest === undefined) return
    this.#states.get(oldest)?.release()
    this.#states.delete(oldest)
  }

  /** The state at a revision, which is kept no longer; `undefined`: it was not kept. */
  take(revision: number): Iterable<Uint8Array> | undefined {
    const state = this.#states.get(revision)
    this.#states.delete(revision)
    this.drop()
    return state
  }
}
