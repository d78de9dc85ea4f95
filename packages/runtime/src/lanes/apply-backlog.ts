// Shares the turns of a host among the groups that have more committed entries than one turn may apply.
//
// A limit for each group is not enough. After a restart, all groups replay their logs at once: 16 shards that each apply
// a megabyte of JSON make a turn of several seconds, in which handshakes and heartbeats time out. These groups therefore
// wait in one queue, and a turn serves it only for a limited time. Groups without a backlog do not wait.
import type { Clock } from '@quorate/core'

/** The bounds of the time that a turn spends on the queue. */
const TURN_MS = { min: 40, max: 250 }
/** The queue is empty while groups read their next entries from disk, which must not count as having caught up. */
const BEHIND_MS = 500
/**
 * A backlog that lasts longer counts as the host's normal load. Otherwise one overloaded group would block all leadership
 * transfers to its hosts, and the moves that need them. A group that still replays its own log is checked separately.
 */
const BEHIND_MS_MAX = 60_000

type Turns = Pick<Clock, 'now' | 'defer'>

const backlogs = new WeakMap<Turns, ApplyBacklog>()

/** The queue of the host that has this clock. */
export function applyBacklogOf(clock: Turns): ApplyBacklog {
  const backlog = backlogs.get(clock) ?? new ApplyBacklog(clock)
  backlogs.set(clock, backlog)
  return backlog
}

class ApplyBacklog {
  readonly #clock: Turns
  readonly #waiting: (() => void)[] = []
  #behindSinceMs = -Infinity
  #behindUntilMs = -Infinity
  #turnMs = TURN_MS.min

  constructor(clock: Turns) {
    this.#clock = clock
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  /** The queue's share of a turn: as much as all other work has taken, so that a busy host still catches up. */
  get turnMs(): number {
    return this.#turnMs
  }

  /** Whether the queue takes up whole turns, so that this host responds slowly and should get no further work. */
  get isBehind(): boolean {
    return this.#clock.now() < Math.min(this.#behindUntilMs, this.#behindSinceMs + BEHIND_MS_MAX)
  }

  /** Calls `resume`, which must not throw, in a later turn and after the groups that already wait. */
  add(resume: () => void): void {
    if (this.#waiting.push(resume) === 1) this.#schedule()
  }

  #schedule(): void {
    const sinceMs = this.#clock.now()
    this.#clock.defer(() => {
      const nowMs = this.#clock.now()
      this.#turnMs = Math.min(TURN_MS.max, Math.max(TURN_MS.min, nowMs - sinceMs))
      this.#runTurn(nowMs)
    })
  }

  #runTurn(beganMs: number): void {
    const spentMs = (): number => this.#clock.now() - beganMs
    // A group leaves the queue only after it has run, so that `add` schedules no second turn meanwhile.
    for (let left = this.#waiting.length; left > 0 && spentMs() < this.#turnMs; left--) {
      this.#waiting[0]?.()
      this.#waiting.shift()
    }
    if (this.isEmpty) return
    if (spentMs() >= TURN_MS.min / 2) {
      if (beganMs >= this.#behindUntilMs) this.#behindSinceMs = beganMs
      this.#behindUntilMs = this.#clock.now() + BEHIND_MS
    }
    this.#schedule()
  }
}
