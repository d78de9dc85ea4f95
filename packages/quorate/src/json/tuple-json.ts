// Tuple keys as JSON arrays, as people type and read them. The console's page uses this file too.
import { QuorateError } from '@quorate/core'
import { parseFlatKey } from '@quorate/core/internal'
import type { KeyPart } from '@quorate/core'
import { rejectRoundedIds } from './record-json.ts'

/** Whether a JSON value is a tuple of at least one part. */
export function isTupleJson(value: unknown): value is KeyPart[] {
  const isPart = (part: unknown): boolean =>
    typeof part === 'number' || (typeof part === 'string' && part.isWellFormed())
  return Array.isArray(value) && value.length > 0 && value.every(isPart)
}

/** The tuple that a text spells, if any. An integer that would be rounded makes the text no tuple. */
export function tupleIn(text: string): KeyPart[] | undefined {
  if (!text.trimStart().startsWith('[')) return undefined
  try {
    const value: unknown = JSON.parse(text)
    rejectRoundedIds(text)
    return isTupleJson(value) ? value : undefined
  } catch {
    return undefined
  }
}

/** As {@link tupleIn}, but throws `INVALID_ARGUMENT` for any other text. */
export function parseTuple(text: string): KeyPart[] {
  const parts = tupleIn(text)
  if (parts !== undefined) return parts
  const message = `a tuple must be a non-empty JSON array of strings and numbers, such as ["users",42], with IDs beyond 2^53 as strings, got ${text.slice(0, 100) || 'nothing'}`
  throw new QuorateError('INVALID_ARGUMENT', message)
}

/** The JSON of the tuple that is stored as `key`; `undefined` for a plain string. */
export function tupleText(key: string): string | undefined {
  const parts = parseFlatKey(key)
  if (parts === undefined || parts[0] === key) return undefined
  // JSON has no infinity, but reads 1e999 as that.
  const texts = parts.map((part) =>
    typeof part === 'string' ? JSON.stringify(part) : String(part).replace('Infinity', '1e999'),
  )
  return `[${texts.join(',')}]`
}
