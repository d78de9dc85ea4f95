// The digests of a state that every replica computes at the log entries called marks, for comparisons of replicas.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import type { Clock, LogIndex, StateMachine } from '@quorate/core'
import { murmur3 } from '@quorate/ring'
import { inTurns } from '@quorate/runtime/internal'

/** How many digests are kept. Concurrent verifications each need their own. */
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

  /** Ends the digests that are being computed. */
  close(): void {
    this.#digests.clear()
  }

  /** Announces the token of the next periodic comparison. */
  expect(token: string): void {
    this.#expected = token
  }

  /**
   * Starts the digest of a mark; later entries are applied while it is computed. A mark with an unexpected token is old, and
   * gets no digest.
   */
  mark(index: LogIndex, token: string): Uint8Array {
    const result = encodeUtf8(String(index))
    if (token !== '' && token !== this.#expected) return result
    const digest = this.#digest(index)
    // `digestAt` reports the error.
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
