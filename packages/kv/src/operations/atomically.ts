// Runs a function as a transaction. Its result or its error counts only once its reads are validated.
import { rawKey } from '../key.ts'
import type { AtomicallyOptions, KvTransaction } from '../kv-transaction.ts'
import type { Op } from '../machine/command.ts'
import type { Footprint } from '../machine/footprint.ts'
import { shardOf } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'
import { untilCommitted, withinDeadline } from '../transactions/attempts.ts'
import type { Attempt, TransactionContext } from '../transactions/attempts.ts'
import { bypassingWritesOf, isBypassRefusal } from '../transactions/bypassing-writes.ts'
import { commit } from '../transactions/commit.ts'
import { checkPartSize, partsOf } from '../transactions/parts.ts'
import { UnawaitedCalls } from '../transactions/unawaited-calls.ts'
import type { Grace } from '../transactions/unawaited-calls.ts'
import { unlessBlobMetadata } from '../routing/blob-metadata.ts'
import { BufferedTransaction } from './buffered-transaction.ts'
import type { ValueFormat } from './entry.ts'
import { ReadSet } from './read-set.ts'
import { afterWatchStarts } from './starting-watches.ts'

/** Calls `run` until its reads and writes commit. */
export function runAtomically<In, Out, T>(
  context: TransactionContext,
  format: ValueFormat<In, Out>,
  run: (tx: KvTransaction<In, Out>) => T | Promise<T>,
  options: AtomicallyOptions,
): Promise<T> {
  if (typeof run !== 'function')
    throw new TypeError(`atomically must be given a function, got ${typeof run}`)
  const bypassing = bypassingWritesOf(context.router)
  const suspicion = { hasEnclosedWrite: false }
  const grace: Grace = {}
  return untilCommitted<T>(context, options, async (attempt) => {
    const reads = new ReadSet(attempt, options.lifetimes === true)
    const calls = new UnawaitedCalls()
    const tx = new BufferedTransaction(format, reads, calls)
    const work = async (): Promise<T> => {
      const result = await run(tx as unknown as KvTransaction<In, Out>)
      calls.returned()
      return result
    }
    let value: T
    try {
      value = await bypassing.run(
        suspicion,
        (key) => reads.has(key) || attempt.reservations.has(key),
        () => withinDeadline(attempt, work),
      )
    } catch (error) {
      calls.end()
      if (isBypassRefusal(error) || (await commits(attempt, reads, []))) throw error
      return { conflict: tx.footprint() }
    }
    await calls.finish(attempt, grace)
    const [writes, conflict] = [tx.writes(), tx.footprint()]
    const counters = tx.counters()
    // Each request up to the commit point asks for its options, so a late write can still prevent the commit.
    const left: Attempt['left'] = () => {
      calls.check()
      return attempt.left()
    }
    if (writes.length > 0) {
      // If this transaction is nested in the function of another one, it would wait for that one's turn.
      await bypassing.held(writes.map(({ key }) => key))
      const contended = withoutDecided(context.router, conflict, counters)
      if (!attempt.takesTurn(contended)) return { conflict: contended, awaitsTurn: true }
    }
    if (await commits({ ...attempt, left }, reads, writes, counters[0])) return { value }
    calls.check()
    return { conflict }
  })
}

/** The shard of the first counter decides, and so never locks its keys. Transactions need no turns for the counters there. */
function withoutDecided(
  router: Router,
  footprint: Footprint,
  counters: readonly Uint8Array[],
): Footprint {
  const [first] = counters
  if (first === undefined) return footprint
  const keys = new Map(footprint.keys)
  for (const key of counters)
    if (shardOf(router, key) === shardOf(router, first)) keys.delete(rawKey(key))
  return { ...footprint, keys }
}

/** Applies the writes at a moment when all reads are true; `false` after a conflict. */
async function commits(
  attempt: Attempt,
  reads: ReadSet,
  writes: readonly Op[],
  counter?: Uint8Array,
): Promise<boolean> {
  const { router } = attempt
  if (writes.length === 0 && reads.isSnapshot) return true
  const { comparisons, ranges } = reads.conditions()
  const parts = partsOf(router, { comparisons, success: writes, failure: [] }, ranges)
  if (parts.size === 0) return true
  if (writes.length === 0) {
    for (const part of parts.values()) checkPartSize(part, attempt.commandBytesMax)
    const verdict = await reads.validate(parts)
    if (verdict !== 'unknown') return verdict === 'unchanged'
  }
  const primary =
    counter && [...parts].find(([, { success }]) => success.some(({ key }) => key === counter))?.[0]
  const keys = writes.map(({ key }) => key)
  const committed = await bypassingWritesOf(router).write(keys, () =>
    afterWatchStarts(router, keys, attempt.left(), (left) =>
      unlessBlobMetadata(router, keys, left, () => commit(attempt, parts, false, primary)),
    ),
  )
  return committed?.succeeded === true
}
