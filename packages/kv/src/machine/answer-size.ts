// The limit on the answer of a transaction, checked before it runs: a session keeps the answer, and a short
// transaction can read a long value thousands of times.
import { rawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import { kvLimits } from '../limits.ts'
import type { Op, TransactionBody } from './command.ts'

/** Bytes of the result of a `get` besides its value. */
const GET_BYTES = 16

/** Why a transaction is refused. */
export const ANSWER_TOO_LONG: string = `a transaction answers with at most ${kvLimits.resultBytesMax} bytes`

/**
 * Whether a replica refuses a transaction when it applies it. A `rewrite` counts as the value before it: replicas of all
 * releases must apply a log alike, so {@link readsTooMuchOfItself} has to keep it out of the log.
 */
export function readsTooMuch(body: TransactionBody, storedBytes: (key: RawKey) => number): boolean {
  const reads = body.success.some(isGet) || body.failure.some(isGet)
  return reads && exceeds(body, storedBytes, false)
}

/** Whether the values that a transaction writes and then reads exceed the limit, in any state. */
export function readsTooMuchOfItself(body: TransactionBody): boolean {
  return exceeds(body, () => 0, true)
}

function isGet({ type }: Op): boolean {
  return type === 'get'
}

function exceeds(
  { success, failure }: TransactionBody,
  storedBytes: (key: RawKey) => number,
  countsRewrites: boolean,
): boolean {
  for (const ops of [success, failure]) {
    if (!ops.some(isGet)) continue
    let bytes = 0
    let longest = 0
    const written = new Map<RawKey, number>()
    for (const op of ops) {
      const key = rawKey(op.key)
      if (op.type === 'put' || (op.type === 'rewrite' && countsRewrites)) {
        written.set(key, op.value.length)
      } else if (op.type === 'delete') written.set(key, 0)
      else if (op.type === 'get') {
        const length = written.get(key) ?? storedBytes(key)
        bytes += length + GET_BYTES
        longest = Math.max(longest, length)
      }
    }
    // One long value does not count, or a compare-and-set could not show it. No older replica has such a value.
    if (longest > kvLimits.valueBytesMax) bytes -= longest
    if (bytes > kvLimits.resultBytesMax) return true
  }
  return false
}
