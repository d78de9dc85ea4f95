// Evaluates the conditions of a transaction, in a shard or in a caller that has read their keys.
import { compareBytes } from '@quorate/core/internal'
import type { Comparison, Relation } from './command.ts'
import type { FoundValue } from './result.ts'

/** Whether a comparison holds for the entry of its key. */
export function comparisonHolds(comparison: Comparison, stored: FoundValue | undefined): boolean {
  if (comparison.on === 'version') {
    return relates((stored?.version ?? 0) - comparison.version, comparison.relation)
  }
  if (comparison.integer === true) {
    const [held, given] = [
      stored === undefined ? 0 : integerOf(stored.value),
      integerOf(comparison.value),
    ]
    return held !== undefined && given !== undefined && relates(held - given, comparison.relation)
  }
  if (stored === undefined) return false
  return relates(compareBytes(stored.value, comparison.value), comparison.relation)
}

function relates(difference: number, relation: Relation): boolean {
  switch (relation) {
    case '=':
      return difference === 0
    case '!=':
      return difference !== 0
    case '<':
      return difference < 0
    case '>':
      return difference > 0
  }
}

/** The safe integer that the bytes write in decimal, without a plus sign or leading zeros. */
export function integerOf(value: Uint8Array): number | undefined {
  if (value.length === 0 || value.length > 17) return undefined
  const text = String.fromCharCode(...value)
  if (!/^(0|-?[1-9][0-9]*)$/.test(text)) return undefined
  const number = Number(text)
  return Number.isSafeInteger(number) ? number : undefined
}
