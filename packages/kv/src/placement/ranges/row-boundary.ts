// Moves the key of an automatic split to the boundary of its row, so that a row stays in one shard.
import { QuorateError } from '@quorate/core'
import { prefixEnd, rawKey, rawKeyBytes } from '../../key.ts'
import type { RangeJson } from '../../machine/key-range.ts'
import { hexOf, keyOfHex } from '../../machine/key-range.ts'

/**
 * The start of the row of `at`, or its end if the range begins with that row; `undefined` if the range is one row.
 * Keys are hexadecimal.
 */
export function rowBoundary(
  at: string,
  { start, end }: RangeJson,
  rowPrefixBytes: (key: Uint8Array) => number,
): string | undefined {
  const key = rawKeyBytes(keyOfHex(at))
  const length = rowPrefixBytes(key)
  if (!Number.isInteger(length) || length < 1) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `rowPrefixBytes must return a positive integer, got ${length}`,
    )
  }
  const row = key.subarray(0, length)
  return [row, prefixEnd(row)]
    .map((boundary) => hexOf(rawKey(boundary)))
    .find((boundary) => boundary > start && (end === undefined || boundary < end))
}
