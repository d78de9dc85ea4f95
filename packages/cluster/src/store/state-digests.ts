// Computes digests (hashes) of a replica's state, so that the replicas of a shard can be compared.
// A comparison appends a special log entry, called a mark. Each replica computes its digest when it
// applies the mark, so all digests cover the same log position.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import type { Clock, LogIndex, StateMachine } from '@quorate/core'
import { murmur3 } from '@quorate/ring'
import { inTurns } from '@quorate/runtime/internal'

/**
 * The number of recent digests to keep. Several comparisons can run at once, each with its own
 * mark.
 */
const DIGESTS_MAX = 8

export class StateDigests {
  readonly #machine: StateMachine
  readonly #clock: Clock
  readonly #digests = new Map<LogIndex, Promise<number>>()
  #expected = ''

  constructor(machine: StateMachine, clock: Clock) {
    this.#machine = machine
    this.#clock = clock
  }

  async digestAt(index: LogIndex): Promise<string> {
    const digest = await this.#digests.get(index)
    if (this.#digests.has(index)) return String(digest)
    throw new QuorateError('COMPACTED', 'the replica got this state from another replica')
  }

  /** Discards all digests, which also stops the computations that are still running. */
  close(): void {
    this.#digests.clear()
  }

  /** Prepares for a periodic comparison. `token` is the string that identifies its mark. */
  expect(token: string): void {
    this.#expected = token
  }

  /**
   * Applies a mark: starts to compute the digest, and returns the mark's log index as the entry's
   * result. Later entries are applied while the computation runs.
   *
   * A mark with an empty token comes from a comparison that was explicitly requested, and always
   * gets a digest. A mark with any other token gets a digest only if that token was the last one
   * passed to `expect`. This skips old marks, for example when the log is replayed.
   */
  mark(index: LogIndex, token: string): Uint8Array {
    const result = encodeUtf8(String(index))
    if (token !== '' && token !== this.#expected) return result
    const digest = this.#digest(index)
    // Avoid an unhandled rejection. If the computation fails, `digestAt` throws the error.
    digest.catch(() => {})
    this.#digests.set(index, digest)
    if (this.#digests.size > DIGESTS_MAX) this.#digests.delete(Math.min(...this.#digests.keys()))
    return result
  }

  async #digest(index: LogIndex): Promise<number> {
    let digest = 0
    for await (const chunk of inTurns(this.#clock, this.#machine.snapshot())) {
      if (!this.#digests.has(index)) break
      digest = murmur3.hash(chunk, digest)
    }
    return digest
  }
}
