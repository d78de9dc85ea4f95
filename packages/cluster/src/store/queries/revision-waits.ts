// Holds the requests of hosts with subscriptions until the state of this replica changes.
import { decodeUtf8, encodeUtf8, sleep } from '@quorate/core'
import type { CallOptions, Clock, NodeId, Replica } from '@quorate/core'
import type { ProgramReplica } from '@quorate/runtime/internal'

/** The longest hold. The next request finds out whether the replica still reaches a quorum. */
export const HOLD_MS = 4_000

/** The revision of a shard, and the host that has reported it. */
export interface RevisionReport {
  readonly host: NodeId
  readonly revision: number
}

export class RevisionWaits {
  readonly #clock: Clock
  readonly #replica: Replica
  readonly #program: ProgramReplica
  #changed: AbortController | undefined

  constructor(clock: Clock, replica: Replica, program: ProgramReplica) {
    this.#clock = clock
    this.#replica = replica
    this.#program = program
    program.onChange(() => this.#wake())
    replica.on('leadership', () => this.#wake())
  }

  /** Responds with a {@link RevisionReport}: at once, unless the request names the current revision. */
  async answer(known: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const isKnown = (): boolean => decodeUtf8(known) === `${this.#revision()}`
    if (isKnown()) await this.#replica.readBarrier('quorum', options)
    if (isKnown())
      await sleep(this.#clock, HOLD_MS, (this.#changed ??= new AbortController()).signal)
    const report: RevisionReport = { host: this.#replica.id, revision: this.#revision() }
    return encodeUtf8(JSON.stringify(report))
  }

  close(): void {
    this.#wake()
  }

  #revision(): number {
    return this.#program.machine.ledger?.revision ?? this.#replica.consensus().appliedIndex
  }

  #wake(): void {
    this.#changed?.abort(null)
    this.#changed = undefined
  }
}
