// Schedules the snapshots that a host's replicas take when they close, so that the next start replays less.
// Snapshot thresholds apply to each group, so a host with many shards can have a long replay. Lower thresholds would slow
// down every write. A host that has crashed still replays its whole log since the last snapshot.
import type { AbortOptions, Clock } from '@quorate/core'
import { ignore, within } from '../time/waiting.ts'

/** The part of `closeTimeoutMs` that snapshots may take. The rest is for closing the replicas. */
const TIMEOUT_RATIO = 0.7
/** One snapshot is encoded while another is synced. If all ran at once, none might finish in time. */
const LANES = 2

/** The options for closing a replica whose data is about to be deleted, and needs no snapshot. */
export const BEFORE_DROP: AbortOptions = Object.freeze({})

/** The stores of a host close one after the other, so replicas that close within one timeout share its deadline. */
export class ClosingSnapshots {
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #lanes: Promise<unknown>[] = []
  #count = 0
  #beganMs = -Infinity

  constructor(clock: Clock, closeTimeoutMs: number) {
    this.#clock = clock
    this.#timeoutMs = closeTimeoutMs
  }

  /** Calls `take` in its turn, and cancels it at the deadline. Rejects if `take` fails before that. */
  async run(
    take: (options: AbortOptions) => Promise<unknown>,
    options: AbortOptions,
  ): Promise<void> {
    const nowMs = this.#clock.now()
    if (nowMs >= this.#beganMs + this.#timeoutMs) this.#beganMs = nowMs
    const leftMs = Math.floor(this.#beganMs + TIMEOUT_RATIO * this.#timeoutMs - nowMs)
    if (leftMs <= 0) return
    const cancel = new AbortController()
    const lane = this.#count++ % LANES
    const taken = Promise.resolve(this.#lanes[lane]).then(() => take({ signal: cancel.signal }))
    this.#lanes[lane] = taken.catch(ignore)
    await within(this.#clock, taken, leftMs, options)
    cancel.abort()
  }
}
