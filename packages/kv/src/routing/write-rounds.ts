// Keeps the writes of a busy client together (ADR 66). Shards respond at slightly different times. If the next writes
// left after each response, they would spread over all shards again, and batches would shrink to one or two calls.
import type { Clock, ShardId, Timer } from '@quorate/core'

/** When batches wait for the previous round. */
export interface RoundLimits {
  /** The longest wait for a round that has just begun. It may include an unavailable shard. */
  readonly waitMs: number
  /** With fewer calls in two consecutive rounds, nothing waits. */
  readonly callsMin: number
  /** Batches for fewer shards do not wait. */
  readonly shardsMin: number
}

const CALLER_LIMITS: RoundLimits = { waitMs: 5, callsMin: 16, shardsMin: 2 }
/** Busy hosts respond later and further apart, so the wait grows with the age of the round, up to this limit. */
const SLOW_WAIT_MS_MAX = 20

type Batches = ReadonlyMap<ShardId, { readonly calls: readonly unknown[] }>

/** A round is the batches for several shards that leave in one turn. */
export class WriteRounds {
  readonly #clock: Pick<Clock, 'now' | 'setTimer'>
  readonly #wake: () => void
  readonly #limits: RoundLimits
  #round = { calls: 0, unanswered: 0, begunMs: 0 }
  #timer: Timer | undefined

  /** @param wake - called when batches that were held may leave */
  constructor(
    clock: Pick<Clock, 'now' | 'setTimer'>,
    wake: () => void,
    limits: RoundLimits = CALLER_LIMITS,
  ) {
    this.#limits = limits
    this.#clock = clock
    this.#wake = wake
  }

  /** Whether batches wait for the responses to the previous round. */
  holds(batches: Batches): boolean {
    const round = this.#round
    if (batches.size < this.#limits.shardsMin || round.unanswered <= 0) return false
    if (round.calls + callsOf(batches) < this.#limits.callsMin) return false
    const ageMs = Math.min(this.#clock.now() - round.begunMs, SLOW_WAIT_MS_MAX)
    this.#timer ??= this.#clock.setTimer(Math.max(this.#limits.waitMs, ageMs), () => {
      round.unanswered = 0
      this.#wake()
    })
    return true
  }

  /** Notes that all open batches leave. If they form a round, returns what to call for each response. */
  begin(batches: Batches): (() => void) | undefined {
    this.#timer?.cancel()
    this.#timer = undefined
    if (batches.size < 2) return undefined
    const round = { calls: callsOf(batches), unanswered: batches.size, begunMs: this.#clock.now() }
    this.#round = round
    return () => {
      if (--round.unanswered === 0 && this.#timer !== undefined) this.#wake()
    }
  }
}

function callsOf(batches: Batches): number {
  let count = 0
  for (const { calls } of batches.values()) count += calls.length
  return count
}
