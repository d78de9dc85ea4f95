// Validates that a range has not changed since a transaction scanned it, which rules out phantoms.
import type { OrderedView } from '@quorate/runtime/internal'
import type { RangeCheck } from './command.ts'
import { rangeOfBytes } from './key-range.ts'
import type { Stored } from './stored.ts'

/** Later than any expiry. */
export const NEVER_MS: number = Number.MAX_SAFE_INTEGER

/**
 * The log time until which a range stays as it was scanned, unless it is written; 0 if it has changed. Expired keys do not count,
 * so the result is the same before and after a command removes them.
 */
export function unchangedUntil(
  entries: OrderedView<Stored>,
  check: RangeCheck,
  timeMs: number,
): number {
  const { start, end } = rangeOfBytes(check)
  let [count, untilMs] = [0, NEVER_MS]
  entries.scan(start, end, (_, { version, expiresMs }) => {
    if (expiresMs > 0 && expiresMs <= timeMs) return true
    const isNew = ++count > check.count || version > check.revision
    untilMs = isNew ? 0 : Math.min(untilMs, expiresMs || NEVER_MS)
    return !isNew
  })
  return count === check.count ? untilMs : 0
}
