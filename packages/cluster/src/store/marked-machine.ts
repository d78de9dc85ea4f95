// Adds marks to a state machine: log entries at which every replica computes a digest of its state, for `verify`.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import type { Clock, Command, LogIndex, MaybePromise, StateMachine } from '@quorate/core'
import { murmur3 } from '@quorate/ring'
import { inTurns } from '@quorate/runtime/internal'
import { TAGS } from './tags.ts'

/** Concurrent verifications each need their digest. */
const DIGESTS_MAX = 8

export class MarkedMachine implements StateMachine {
  readonly restoresAtomically: boolean | undefined
  readonly #inner: StateMachine
  readonly #clock: Clock
  readonly #digests = new Map<LogIndex, Promise<number>>()

  constructor(inner: StateMachine, clock: Clock) {
    this.#inner = inner
    this.#clock = clock
    this.restoresAtomically = inner.restoresAtomically
  }

  apply(commands: readonly Command[]): MaybePromise<readonly Uint8Array[]> {
    if (!commands.every(({ payload }) => payload[0] === TAGS.command))
      return this.#applyEach(commands)
    return this.#inner.apply(
      commands.map(({ index, payload }) => ({ index, payload: payload.subarray(1) })),
    )
  }

  async #applyEach(commands: readonly Command[]): Promise<readonly Uint8Array[]> {
    const results: Uint8Array[] = []
    for (const { index, payload } of commands) {
      if (payload[0] === TAGS.command) results.push(...(await this.apply([{ index, payload }])))
      else if (payload[0] === TAGS.mark) results.push(this.#mark(index))
      else
        throw new QuorateError(
          'STATE_MACHINE_FAILED',
          'a newer release wrote this log entry: upgrade this host',
        )
    }
    return results
  }

  query(query: Uint8Array): MaybePromise<Uint8Array> {
    return this.#inner.query(query)
  }

  snapshot(): ReturnType<StateMachine['snapshot']> {
    return this.#inner.snapshot()
  }

  restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#inner.restore(chunks)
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

  /** Later entries are applied while the digest is computed. */
  #mark(index: LogIndex): Uint8Array {
    const digest = this.#digest(index)
    // `digestAt` reports it.
    digest.catch(() => {})
    this.#digests.set(index, digest)
    if (this.#digests.size > DIGESTS_MAX) this.#digests.delete(Math.min(...this.#digests.keys()))
    return encodeUtf8(String(index))
  }

  async #digest(index: LogIndex): Promise<number> {
    let digest = 0
    for await (const chunk of inTurns(this.#clock, this.snapshot())) {
      if (!this.#digests.has(index)) break
      digest = murmur3.hash(chunk, digest)
    }
    return digest
  }
}
