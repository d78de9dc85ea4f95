// A host with subscriptions learns of a shard's changes by long polling a replica of the shard.
// This file implements the replica's side. A revision is a value that changes whenever the shard's
// state changes. The polling host sends the last revision that it knows, and the replica holds the
// request until the revision changes.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions, Clock, NodeId, Replica } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import type { ProgramReplica } from '@quorate/runtime/internal'
import { includingProvisional } from '@quorate/runtime/internal'
import { KeyChanges } from './key-changes.ts'
import { protocolOf } from '../form-protocol.ts'

/**
 * The maximum time for which a request is held. The polling host then sends a new request, which
 * makes the replica verify again that it can reach a quorum.
 */
export const HOLD_MS = 4_000

/** The revision of a shard, and the host that has reported it. */
export interface RevisionReport {
  readonly host: NodeId
  /**
   * The current revision. In a store with `perKey`, it is a position in the history of changed keys
   * that {@link KeyChanges} keeps.
   */
  readonly revision: number | string
  /**
   * The hashes of the keys that have changed since the revision in the request. If this field is
   * absent, any key may have changed.
   */
  readonly changed?: readonly number[] | undefined
}

export class RevisionWaits {
  readonly #clock: Clock
  readonly #replica: Replica
  readonly #program: ProgramReplica
  readonly #keys: KeyChanges | undefined
  /** The revision that was current when the waiting requests began to wait. */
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

  /**
   * Responds with a {@link RevisionReport}. If the request names the current revision, this method
   * first waits up to `HOLD_MS` for a change. Otherwise it responds at once.
   */
  async answer(request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const known = decodeUtf8(request)
    const isKnown = (): boolean => known === `${this.#revision()}`
    if (isKnown()) await this.#replica.readBarrier('quorum', options)
    if (isKnown()) {
      // Release any requests that are still waiting at an older revision. There can be such
      // requests because a large batch of commands changes the revision some time before `onChange`
      // fires.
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
