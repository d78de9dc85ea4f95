// Proposes the commands that reach a leader in one turn as one log entry, whichever connections they came from (ADR 66).
import { isQuorateError } from '@quorate/core'
import type { Clock, Replica } from '@quorate/core'
import {
  BATCH_BYTES_MAX,
  BATCH_COMMANDS_MAX,
  BATCH_ITEM_BYTES,
  decodeBatchResults,
  encodeBatch,
} from '../machine/command-batch.ts'
import { stampCommand } from '../machine/command.ts'

/** A command that was admitted. Exactly one of its callbacks is called. */
export interface Proposal {
  readonly payload: Uint8Array
  /** Its log time. In a batch, all commands get the latest one. */
  readonly timeMs: number
  readonly timeoutMs: number
  readonly resolve: (result: Uint8Array) => void
  readonly reject: (error: unknown) => void
}

/** What a batcher needs of its shard. */
export interface ProposalBatcherContext {
  readonly replica: Pick<Replica, 'propose'>
  readonly clock: Pick<Clock, 'defer'>
  readonly commandBytesMax?: number | undefined
}

/** Passes proposals to a replica in order. */
export class ProposalBatcher {
  readonly #context: ProposalBatcherContext
  readonly #bytesMax: number
  #open: Proposal[] = []
  #bytes = 0

  constructor(context: ProposalBatcherContext) {
    this.#context = context
    this.#bytesMax = Math.min(BATCH_BYTES_MAX, context.commandBytesMax ?? Infinity)
  }

  add(proposal: Proposal, isBatchable: boolean): void {
    const bytes = proposal.payload.length + BATCH_ITEM_BYTES
    const isFull = this.#open.length === BATCH_COMMANDS_MAX || this.#bytes + bytes > this.#bytesMax
    if (isFull || !isBatchable) this.flush()
    if (this.#open.length === 0) {
      if (!isBatchable) return this.#proposeAlone(proposal)
      this.#context.clock.defer(this.flush)
    }
    this.#open.push(proposal)
    this.#bytes += bytes
  }

  /** Proposes the open batch now. */
  readonly flush = (): void => {
    const proposals = this.#open
    this.#open = []
    this.#bytes = 0
    if (proposals.length > 1) this.#proposeTogether(proposals)
    else if (proposals.length === 1) this.#proposeAlone(proposals[0] as Proposal)
  }

  #proposeAlone({ payload, timeMs, timeoutMs, resolve, reject }: Proposal): void {
    stampCommand(payload, timeMs)
    this.#context.replica.propose(payload, { timeoutMs }).then(resolve, reject)
  }

  #proposeTogether(proposals: readonly Proposal[]): void {
    let timeMs = 0
    let timeoutMs = 0
    for (const proposal of proposals) {
      timeMs = Math.max(timeMs, Math.floor(proposal.timeMs))
      timeoutMs = Math.max(timeoutMs, proposal.timeoutMs)
    }
    const batch = encodeBatch({ timeMs, payloads: proposals.map(({ payload }) => payload) })
    this.#context.replica.propose(batch, { timeoutMs, batchSize: proposals.length }).then(
      (results) =>
        decodeBatchResults(results).forEach((result, at) => proposals[at]?.resolve(result)),
      (error: unknown) => {
        for (const proposal of proposals) {
          // A disk that is low on space refuses puts, but still takes deletes.
          if (isQuorateError(error, 'NO_SPACE')) this.#proposeAlone(proposal)
          else proposal.reject(error)
        }
      },
    )
  }
}
