// Limits the reads that a host serves without returning to the event loop. A read that waits for nothing resolves in
// a microtask, so a loop of such reads would otherwise block all timers and I/O, including heartbeats and writes.
import type { Clock } from '@quorate/core'

/** Timing starts with this read, so that most occasional reads schedule nothing. */
const TIMED_FROM_READ = 4
const TURN_MS = 1
/** A simulated clock stands still during a turn, so the count is limited too. */
const TURN_READS = 1_024

/** The budget of all replicas of one host. It is renewed in the next turn. */
export class ReadBudget {
  readonly #clock: Clock
  #reads = 0
  #untilMs = 0
  /** Resolves when a spent budget is renewed. */
  renewed: Promise<void> = Promise.resolve()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Counts a read, and returns whether it may complete in this turn. */
  take(): boolean {
    if (++this.#reads > TIMED_FROM_READ)
      return this.#reads <= TURN_READS && this.#clock.now() < this.#untilMs
    if (this.#reads === TIMED_FROM_READ) this.#startTiming()
    return true
  }

  #startTiming(): void {
    this.#untilMs = this.#clock.now() + TURN_MS
    this.renewed = new Promise((resolve) => {
      this.#clock.defer(() => {
        this.#reads = 0
        resolve()
      })
    })
  }
}
