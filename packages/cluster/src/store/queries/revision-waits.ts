// Long polling for hosts with subscriptions: holds their requests until the state of this replica changes.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions, Clock, NodeId, Replica } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import type { ProgramReplica } from '@quorate/runtime/internal'
import { includingProvisional } from '@quorate/runtime/internal'
import { KeyChanges } from './key-changes.ts'
import { protocolOf } from '../form-protocol.ts'

/** The maximum time for which a request is held. The next request checks that the replica still reaches a quorum. */
export const HOLD_MS = 4_000

/** The revision of a shard, and the host that has reported it. */
export interface RevisionReport {
  readonly host: NodeId
  /** With `perKey`, a cursor of {@link KeyChanges}. */
  readonly revision: number | string
  /** The hashes of the keys that have changed since the requested revision. Without them, any key may have changed. */
  readonly changed?: readonly number[] | undefined
}

export class RevisionWaits {
  readonly #clock: Clock
  readonly #replica: Replica
  readonly #program: ProgramReplica
  readonly #keys: KeyChanges | undefined
  /** The revision that the held requests know. */
  #heldAt = ''
  #changed: AbortController | undefined

  constructor({ id, clock, random }: Host, replica: Replica, program: ProgramReplica) {
    this.#clock = clock
    this.#replica = replica
    this.#program = program
    if (protocolOf(program.machine).hasRecords) {
      const ids = random.fork(`changes/${replica.group}`)
      this.#keys = new KeyChanges(() => `${id}/${clock.wallNow()}/${ids.uint32()}`)
      program.machine.onRecord((key) => this.#keys?.add(key))
    }
    program.onChange(() => {
      if (this.#changed !== undefined && this.#heldAt !== `${this.#revision()}`) this.#wake()
    })
    replica.on(
      'leadership',
      includingProvisional(() => this.#wake()),
    )
  }

  /** Responds with a {@link RevisionReport}: at once, unless the request names the current revision. */
  async answer(request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const known = decodeUtf8(request)
    const isKnown = (): boolean => known === `${this.#revision()}`
    if (isKnown()) await this.#replica.readBarrier('quorum', options)
    if (isKnown()) {
      // A large batch changes the revision some time before `onChange` fires, so requests for an older revision may still be
      // held.
      if (this.#heldAt !== known) this.#wake()
      this.#heldAt = known
      await sleep(this.#clock, HOLD_MS, (this.#changed ??= new AbortController()).signal)
    }
    const report: RevisionReport = {
      host: this.#replica.id,
      revision: this.#revision(),
      changed: this.#keys?.since(known),
    }
    return encodeUtf8(JSON.stringify(report))
  }

  close(): void {
    this.#wake()
  }

  #revision(): RevisionReport['revision'] {
    return (
      this.#keys?.cursor() ??
      this.#program.machine.ledger?.revision ??
      this.#replica.consensus().appliedIndex
    )
  }

  #wake(): void {
    this.#changed?.abort(null)
    this.#changed = undefined
  }
}
