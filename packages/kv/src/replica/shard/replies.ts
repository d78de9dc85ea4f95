// Builds the responses and common errors of one replica.
import { QuorateError } from '@quorate/core'
import { errorReply, okReply } from '../../protocol/wire.ts'
import type { Respond } from '../../protocol/wire.ts'
import type { ShardReplicaContext } from './context.ts'

/** Responds with the current shard map version. */
export class Replies {
  readonly #context: ShardReplicaContext

  constructor(context: ShardReplicaContext) {
    this.#context = context
  }

  ok(respond: Respond, body: Uint8Array): void {
    respond(okReply(this.#context.mapVersion(), body))
  }

  refuse(respond: Respond, error: unknown): void {
    respond(errorReply(this.#context.mapVersion(), error))
  }

  notLeader(respond: Respond): void {
    const { leader } = this.#context.replica.consensus()
    const details = leader === undefined ? {} : { leader }
    const message = `this replica does not lead shard ${this.#context.machine.shard}`
    this.refuse(respond, new QuorateError('NOT_LEADER', message, { details }))
  }

  wrongEpoch(respond: Respond): void {
    const { epoch, shard } = this.#context.machine
    const message = `shard ${shard} has epoch ${epoch}`
    this.refuse(respond, new QuorateError('EPOCH_MISMATCH', message, { details: { epoch } }))
  }
}

/** Sends the caller to another replica. */
export function cutOffError(): QuorateError {
  return new QuorateError(
    'UNAVAILABLE',
    'the replica is cut off from its group, or cannot follow it',
  )
}

/** The error for requests to a closed replica. */
export function closedError(): QuorateError {
  return new QuorateError('CLOSED', 'the replica is closed')
}
