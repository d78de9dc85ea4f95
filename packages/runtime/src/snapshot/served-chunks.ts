// The requests for chunks that a donor gets, of all its groups. On a slow line these take turns, so a transfer
// without requests has not necessarily stopped.
import type { Clock, GroupId, Limits } from '@quorate/core'
import { chunkTimeoutMs } from './snapshot-exchange.ts'

/** The least time without a request after which a transfer counts as stopped. */
const SILENCE_MS = 30_000
/** A group may miss turns: by late answers, while it waits for an offer, and where peers share the line. */
const ROUNDS_MAX = 8

/** Counts the requests for chunks at one host. */
export class ServedChunks {
  /** How many have arrived. */
  count: number = 0
  /** The time without a request after which a transfer counts as stopped. */
  readonly silenceMs: number
  readonly #clock: Clock
  /** The groups that were requested since the last silence. */
  readonly #groups: Set<GroupId> = new Set()
  #lastAt = -Infinity

  /** Begins without requests. */
  constructor(clock: Clock, limits: Limits) {
    this.silenceMs = Math.max(SILENCE_MS, chunkTimeoutMs(limits.snapshotChunkBytes))
    this.#clock = clock
  }

  /** A request has arrived. */
  add(group: GroupId): void {
    if (this.#isSilent()) this.#groups.clear()
    this.#groups.add(group)
    this.count++
    this.#lastAt = this.#clock.now()
  }

  /** Whether a group that has been waiting since `count` requests may still be behind the others. */
  mayAwaitTurn(count: number): boolean {
    return !this.#isSilent() && this.count - count < ROUNDS_MAX * (this.#groups.size - 1)
  }

  #isSilent(): boolean {
    return this.#clock.now() - this.#lastAt >= this.silenceMs
  }
}
