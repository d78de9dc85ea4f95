// Runs the conditions and steps of `transact`, or of an atomic batch, over several shards.
import { QuorateError } from '@quorate/core'
import type { AtomicallyOptions } from '../kv-transaction.ts'
import type { Op, TransactionBody } from '../machine/command.ts'
import { footprintOf } from '../machine/footprint.ts'
import type { OpResult } from '../machine/result.ts'
import { untilCommitted, withinDeadline } from './attempts.ts'
import type { TransactionContext } from './attempts.ts'
import { commit } from './commit.ts'
import { checkTotal, partsOf } from './parts.ts'

/** What a transaction did, in the order of its steps. */
export interface TransactOutcome {
  readonly succeeded: boolean
  readonly revision: number
  readonly results: readonly OpResult[]
  /** The revision of each step's shard, if there are several shards. */
  readonly versions?: readonly number[]
}

/** Resolves once every shard has applied its part, since only then are the versions known. */
export function transactAcrossShards(
  context: TransactionContext,
  body: TransactionBody,
  options: AtomicallyOptions,
): Promise<TransactOutcome> {
  checkTotal('keys', body.comparisons.length + body.success.length + body.failure.length)
  const conflict = footprintOf(body)
  return untilCommitted<TransactOutcome>(context, options, async (attempt) => {
    if (!attempt.takesTurn(conflict)) return { conflict, awaitsTurn: true }
    const parts = partsOf(context.router, body)
    const committed = await commit(attempt, parts, true)
    if (committed === undefined) return { conflict }
    attempt.endTurn()
    const { succeeded, revision, shards } = committed
    const branch = succeeded ? 'success' : 'failure'
    const places = new Map<Op, number>(body[branch].map((op, at) => [op, at]))
    const [results, versions]: [OpResult[], number[]] = [[], []]
    try {
      await withinDeadline(attempt, async () => {
        for (const [shard, applied] of shards) {
          const done = await applied
          for (const [at, op] of parts.get(shard)?.[branch].entries() ?? []) {
            results[places.get(op) as number] = done.results[at] as OpResult
            versions[places.get(op) as number] = done.revision
          }
        }
      })
    } catch (cause) {
      const message =
        'the transaction has committed, but a shard has not reported its results; do not repeat it'
      throw new QuorateError('OUTCOME_UNKNOWN', message, {
        cause,
        details: { succeeded, version: revision },
      })
    }
    return { value: { succeeded, revision, results, versions } }
  })
}
