// Pauses cross-shard transactions at one replica, so that a backup captures none of them in part.
import { sleep } from '@quorate/core'
import { closeCaptures } from '../../backup/captures.ts'
import type { Respond } from '../../protocol/wire.ts'
import { lockedError } from '../transaction-gate.ts'
import type { TransactionGate } from '../transaction-gate.ts'
import type { ShardReplicaContext } from './context.ts'

const DRAIN_WAIT_MS = 200
const DRAIN_POLL_MS = 2

/** The backups in progress at one replica. */
export class ShardBackups {
  readonly #context: ShardReplicaContext
  readonly #gate: TransactionGate
  #closed = false

  constructor(context: ShardReplicaContext, gate: TransactionGate) {
    this.#context = context
    this.#gate = gate
  }

  /** Pauses transactions across shards for the backup `cut`, and calls `capture` once no write is staged. */
  async betweenTransactions<T>(cut: number, timeoutMs: number, capture: () => T): Promise<T> {
    this.#gate.pause(cut)
    const isProposing = this.#gate.queue.phasesInFlight()
    const { clock } = this.#context
    const deadline = clock.now() + Math.min(DRAIN_WAIT_MS, timeoutMs / 2)
    while (this.#context.machine.transactions.hasStagedWrites || isProposing()) {
      if (this.#closed || clock.now() >= deadline) throw lockedError()
      await sleep(clock, DRAIN_POLL_MS)
    }
    return capture()
  }

  /** Wraps `respond`, so that the response ends the pause for the backup `cut`. */
  resumeAfter(cut: number, respond: Respond): Respond {
    return (reply) => {
      this.#gate.resume(cut)
      respond(reply)
    }
  }

  close(): void {
    this.#closed = true
    closeCaptures(this.#context.machine)
  }
}
