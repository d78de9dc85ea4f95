// Splits a transaction into one part for each shard, and checks the size limits before anything is sent.
import { QuorateError } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { kvLimits } from '../limits.ts'
import type { Comparison, Op, RangeCheck, TransactionBody } from '../machine/command.ts'
import { shardOf } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'

/** The conditions and operations of a transaction, by shard. */
export type Parts = ReadonlyMap<ShardId, TransactionBody>

/** @throws KeysInTransitError while a key is between two shards */
export function partsOf(
  router: Router,
  body: TransactionBody,
  scanned: readonly (readonly [ShardId, RangeCheck])[] = [],
): Parts {
  const parts = new Map<
    ShardId,
    { comparisons: Comparison[]; success: Op[]; failure: Op[]; ranges?: RangeCheck[] }
  >()
  const partOf = (shard: ShardId): NonNullable<ReturnType<typeof parts.get>> => {
    const part = parts.get(shard) ?? { comparisons: [], success: [], failure: [] }
    parts.set(shard, part)
    return part
  }
  for (const one of body.comparisons) partOf(shardOf(router, one.key)).comparisons.push(one)
  for (const op of body.success) partOf(shardOf(router, op.key)).success.push(op)
  for (const op of body.failure) partOf(shardOf(router, op.key)).failure.push(op)
  for (const [shard, range] of scanned) (partOf(shard).ranges ??= []).push(range)
  return parts
}

/** Whether either branch writes. */
export function mayWrite({ success, failure }: TransactionBody): boolean {
  return [...success, ...failure].some(({ type }) => type !== 'get')
}

/** Returns the approximate size of a part; throws `LIMIT_EXCEEDED` unless it fits into a command. */
export function checkPartSize(body: TransactionBody, commandBytesMax: number): number {
  let bytes = 128
  for (const list of [body.comparisons, body.success, body.failure]) {
    if (list.length > kvLimits.opsMax) throw tooMuch('operations', kvLimits.opsMax, list.length)
    for (const item of list)
      bytes += item.key.length + ('value' in item ? item.value.length : 0) + 24
  }
  const { ranges } = body
  if (ranges !== undefined) {
    if (ranges.length > kvLimits.opsMax)
      throw tooMuch('scanned pages', kvLimits.opsMax, ranges.length)
    for (const { start, end } of ranges) bytes += start.length + end.length + 24
  }
  if (bytes > commandBytesMax) throw tooMuch('bytes', commandBytesMax, bytes)
  return bytes
}

/** Throws `LIMIT_EXCEEDED` if a whole transaction is too large. */
export function checkTotal(unit: 'keys' | 'bytes', size: number): void {
  const limit = unit === 'keys' ? kvLimits.transactionKeysMax : kvLimits.transactionBytesMax
  if (size <= limit) return
  const message = `a transaction must have at most ${limit} ${unit}, got ${size}; split it`
  throw new QuorateError('LIMIT_EXCEEDED', message, { details: { limit, size } })
}

function tooMuch(unit: string, limit: number, size: number): QuorateError {
  const message = `a batch or transaction of one shard must have at most ${limit} ${unit}, got ${size}`
  return new QuorateError('LIMIT_EXCEEDED', message, { details: { limit, size } })
}
