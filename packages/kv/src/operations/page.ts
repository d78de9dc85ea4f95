// One page of a range, and its cursor. A cursor is only the last key, relative to its view, so a forged cursor cannot
// reach keys outside the range.
import { QuorateError } from '@quorate/core'
import { rawKeyBytes } from '../key.ts'
import type { KvPage, PageOptions } from '../kv-view.ts'
import { kvLimits } from '../limits.ts'
import type { FoundEntry } from '../machine/query.ts'
import type { Router } from '../routing/router.ts'
import { checkCount, rangeOf } from './bounds.ts'
import { entryOf, relativeKey } from './entry.ts'
import type { ValueFormat } from './entry.ts'
import { readRange } from './read-range.ts'
import { base64Of } from './readable.ts'

const LIMIT = 100
/** The format, and then the key in URL-safe Base64. The key of a view may be empty. */
const CURSOR = /^k(?:[\w-]{4})*(?:[\w-]{2,3})?$/
const CURSOR_LENGTH_MAX = 2 * kvLimits.keyBytesMax

/** Reads one entry more than the limit, to learn whether another page follows. */
export async function readPage<Out>(
  router: Router,
  format: ValueFormat<never, Out>,
  { limit = LIMIT, cursor, ...options }: PageOptions,
): Promise<KvPage<Out>> {
  checkCount(limit, 'limit', 1)
  const isFirst = cursor === undefined || cursor === null || cursor === ''
  const scan = {
    ...options,
    after: isFirst ? undefined : keyOf(cursor),
    limit: Math.min(limit + 1, Number.MAX_SAFE_INTEGER),
  }
  const found: FoundEntry[] = []
  for await (const entry of await readRange(router, rangeOf(format, scan), scan)) found.push(entry)
  const last = found.length > limit ? found[limit - 1] : undefined
  return {
    entries: found.slice(0, limit).map((entry) => entryOf(format, entry.key, entry)),
    cursor: last && cursorOf(relativeKey(format, last.key)),
  }
}

function cursorOf(key: Uint8Array): string {
  return `k${base64Of(key).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')}`
}

function keyOf(cursor: string): Uint8Array {
  if (typeof cursor === 'string' && cursor.length <= CURSOR_LENGTH_MAX && CURSOR.test(cursor))
    return rawKeyBytes(atob(cursor.slice(1).replaceAll('-', '+').replaceAll('_', '/')))
  const message = 'cursor must be the cursor of the previous page; omit it for the first page'
  throw new QuorateError('INVALID_ARGUMENT', message)
}
