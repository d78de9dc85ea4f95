// A transaction buffers one write for each key: how two writes merge, and what a read sees after a write.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import { shownKey } from '../key.ts'
import type { Op } from '../machine/command.ts'
import { integerOf } from '../machine/comparison.ts'
import type { FoundValue } from '../machine/result.ts'

type Increment = Op & { readonly type: 'increment' }

/** One write with the effect of `first` and then `second`. */
export function mergedOps(first: Op, second: Op): Op {
  if (second.type !== 'increment' && second.type !== 'rewrite') return second
  if (second.type === 'increment' && first.type === 'increment')
    return { ...second, by: sum(first.by, second) }
  const value = valueAfter(second, valueAfter(first, undefined))?.value as Uint8Array
  // The TTL to keep is that of the first write.
  if (first.type === 'increment' || first.type === 'rewrite')
    return { type: 'rewrite', key: second.key, value }
  return { type: 'put', key: second.key, value, ttlMs: first.type === 'put' ? first.ttlMs : 0 }
}

/** The uncommitted value of a key. `stored` matters only to an increment. */
export function valueAfter(op: Op, stored: FoundValue | undefined): FoundValue | undefined {
  if (op.type !== 'increment') return 'value' in op ? { version: 0, value: op.value } : undefined
  const total = sum(stored === undefined ? 0 : integerOf(stored.value), op)
  return { version: 0, value: encodeUtf8(String(total)), ttlMs: stored?.ttlMs }
}

function sum(before: number | undefined, { key, by }: Increment): number {
  if (before !== undefined && Number.isSafeInteger(before + by)) return before + by
  const cause =
    before === undefined ? 'its value is not a decimal integer' : 'the sum would exceed 2^53 - 1'
  throw new QuorateError('INVALID_ARGUMENT', `cannot increment ${shownKey(key)}: ${cause}`)
}
