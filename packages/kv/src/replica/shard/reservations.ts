// Reserves keys at a shard's leader for a contended transaction.
import { beginAnswer } from '../../machine/query.ts'
import type { KvQuery } from '../../machine/query.ts'
import type { Respond } from '../../protocol/wire.ts'
import { lockedError } from '../transaction-gate.ts'
import type { TransactionGate } from '../transaction-gate.ts'
import type { ShardReplicaContext } from './context.ts'
import { Replies } from './replies.ts'

type Reserve = KvQuery & { readonly type: 'reserve' }

/** What reservations depend on. */
export interface ShardReservationsContext extends ShardReplicaContext {
  readonly gate: TransactionGate
}

/** Handles reservation requests with the lock queue of one replica. */
export class ShardReservations {
  readonly #context: ShardReservationsContext
  readonly #replies: Replies

  constructor(context: ShardReservationsContext) {
    this.#context = context
    this.#replies = new Replies(context)
  }

  handle({ id, action, footprint, waitedMs }: Reserve, respond: Respond): void {
    if (this.#context.replica.consensus().role !== 'leader') return this.#replies.notLeader(respond)
    const { queue } = this.#context.gate
    const finish = (isGranted: boolean): void => {
      if (!isGranted && queue.isFull) return this.#replies.refuse(respond, lockedError())
      const writer = beginAnswer('reserve', this.#context.machine.revision)
      writer.uint8(Number(isGranted))
      this.#replies.ok(respond, writer.finish())
    }
    if (action === 'acquire') return queue.wait('reservation', footprint, finish, id, waitedMs)
    queue[action](id)
    finish(true)
  }
}
