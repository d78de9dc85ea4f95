// Pauses cross-shard transactions and then all writes at one replica, so that a backup captures all shards at one moment.
import { WritePause } from '@quorate/cluster/internal'
import { sleep } from '@quorate/core/internal'
import { closeCaptures } from '../../backup/captures.ts'
import type { Respond } from '../../protocol/wire.ts'
import { lockedError } from '../transaction-gate.ts'
import type { TransactionGate } from '../transaction-gate.ts'
import type { ShardReplicaContext } from './context.ts'

const DRAIN_WAIT_MS = 200
const DRAIN_POLL_MS = 2

/** The backups in progress at one replica. */
export class ShardBackups {
  readonly writes: WritePause
  readonly #context: ShardReplicaContext
  readonly #gate: TransactionGate
  #closed = false

  constructor(context: ShardReplicaContext, gate: TransactionGate) {
    this.#context = context
    this.#gate = gate
    this.writes = new WritePause(context.clock)
  }

  /**
   * Pauses transactions across shards for the backup `cut`, and calls `capture` once no write is staged.
   *
   * @param pauseMs - the longest pause of all other writes; 0: none
   */
  async whilePaused<T>(
    cut: number,
    pauseMs: number,
    timeoutMs: number,
    capture: () => T,
  ): Promise<T> {
    const deadline = this.#context.clock.now() + timeoutMs / 2
    try {
      await this.#drainTransactions(cut, timeoutMs)
      if (pauseMs > 0 && !this.#closed) {
        this.writes.begin(cut, pauseMs)
        await this.writes.drain(cut, this.#gate.queue.commandsInFlight(), deadline)
      }
      if (this.#context.machine.transactions.hasStagedWrites) throw lockedError()
      return capture()
    } catch (error) {
      this.writes.end(cut)
      throw error
    }
  }

  async #drainTransactions(cut: number, timeoutMs: number): Promise<void> {
    this.#gate.pause(cut)
    const isProposing = this.#gate.queue.phasesInFlight()
    const { clock } = this.#context
    const deadline = clock.now() + Math.min(DRAIN_WAIT_MS, timeoutMs / 2)
    while (this.#context.machine.transactions.hasStagedWrites || isProposing()) {
      if (this.#closed || clock.now() >= deadline) throw lockedError()
      await sleep(clock, DRAIN_POLL_MS)
    }
  }

  /** Wraps `respond`, so that the response ends the pause for the backup `cut`. */
  resumeAfter(cut: number, respond: Respond): Respond {
    return (reply) => {
      this.#gate.resume(cut)
      this.writes.end(cut)
      respond(reply)
    }
  }

  close(): void {
    this.#closed = true
    this.writes.endAll()
    closeCaptures(this.#context.machine)
  }
}
