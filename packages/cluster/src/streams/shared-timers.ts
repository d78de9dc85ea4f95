// Timers for the heartbeats and long polls of many idle clients.
//
// With a timer per client, a host wakes once to send each heartbeat and once more for the request that follows it. Waking
// costs more than the work. Timers of one delay that are set at about the same time therefore fire together, at the time
// of the first. Their clients then also respond together, and stay in one batch.
import type { Clock, Timer } from '@quorate/core'

/** A timer fires at most this share of its delay early. It is never late, since clients take silence for a failure. */
const EARLY_SHARE_MAX = 1 / 4
/** Bounds the time for which a batch delays other requests. */
const BATCH_SIZE_MAX = 256

interface Batch {
  readonly delayMs: number
  readonly members: Set<{ readonly run: () => void }>
  readonly timer: Timer
  /** Until when further timers may join. */
  openUntilMs: number
}

/** Timers that may fire early, so that many share one timer of the clock. Use one instance for each delay. */
export class SharedTimers {
  readonly #clock: Clock
  #newest: Batch | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Calls `run` once, after between three quarters and all of the delay. `run` must not throw. */
  setTimer(delayMs: number, run: () => void): Timer {
    const batch = this.#openBatch(delayMs)
    const member = { run }
    batch.members.add(member)
    return {
      cancel() {
        if (!batch.members.delete(member) || batch.members.size > 0) return
        batch.timer.cancel()
        batch.openUntilMs = Number.NEGATIVE_INFINITY
      },
    }
  }

  #openBatch(delayMs: number): Batch {
    const [newest, nowMs] = [this.#newest, this.#clock.now()]
    if (
      newest?.delayMs === delayMs &&
      nowMs < newest.openUntilMs &&
      newest.members.size < BATCH_SIZE_MAX
    )
      return newest
    const batch: Batch = {
      delayMs,
      members: new Set(),
      openUntilMs: nowMs + delayMs * EARLY_SHARE_MAX,
      timer: this.#clock.setTimer(delayMs, () => {
        batch.openUntilMs = Number.NEGATIVE_INFINITY
        for (const { run } of batch.members) run()
        batch.members.clear()
      }),
    }
    return (this.#newest = batch)
  }
}
