// Turns the prefix, bounds and cursor of a scan into one range of stored keys: their intersection.
import { checkInteger } from '@quorate/core/internal'
import { prefixEnd, rawKey } from '../key.ts'
import type { ScanOptions } from '../kv.ts'
import { kvLimits } from '../limits.ts'
import type { RangeQuery } from '../machine/query.ts'
import type { KvKey } from '../tuple.ts'
import { storedBound, storedPrefix } from './entry.ts'
import type { ValueFormat } from './entry.ts'

/** The request for the first page of a scan. */
export function rangeOf(
  format: ValueFormat<never, unknown>,
  options: ScanOptions<KvKey>,
): RangeQuery {
  const { reverse = false, keysOnly = false, limit, pageEntries = 256 } = options
  checkCount(limit ?? 0, 'limit', 0)
  checkCount(pageEntries, 'pageEntries', 1)
  const prefix = storedPrefix(format, options.prefix ?? '')
  let start = later(prefix, storedBound(format, options.start ?? '', 'a bound'))
  let end = prefixEnd(prefix)
  const bound = storedBound(format, options.end ?? '', 'a bound')
  if (bound.length > format.prefix.length) end = earlierEnd(end, bound)
  if (options.after !== undefined && options.after !== null) {
    const last = storedBound(format, options.after, 'after')
    // An empty end would mean no end. No key precedes the successor of the empty key either.
    if (reverse) end = earlierEnd(end, last.length > 0 ? last : successor(last))
    else start = later(start, successor(last))
  }
  return {
    start,
    end,
    reverse,
    keysOnly,
    limit: Math.min(limit ?? pageEntries, pageEntries, kvLimits.pageEntriesMax),
    bytesMax: 262_144,
  }
}

/** The rest of a range after `key`, in the direction of the scan. */
export function rangeAfter(range: RangeQuery, key: Uint8Array): RangeQuery {
  // A copy: the entry with this key belongs to the caller by now.
  return range.reverse
    ? { ...range, end: new Uint8Array(key) }
    : { ...range, start: successor(key) }
}

/** The first key after `key`. */
export function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1)
  next.set(key)
  return next
}

/** Throws `INVALID_ARGUMENT` unless `value` is an integer of at least `min`. */
export function checkCount(value: number, what: string, min: number): void {
  checkInteger(what, value, min, undefined, 'INVALID_ARGUMENT')
}

function later(a: Uint8Array, b: Uint8Array): Uint8Array {
  return rawKey(a) < rawKey(b) ? b : a
}

function earlierEnd(end: Uint8Array, bound: Uint8Array): Uint8Array {
  return end.length === 0 || rawKey(bound) < rawKey(end) ? bound : end
}
