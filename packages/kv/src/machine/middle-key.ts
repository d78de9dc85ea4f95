// Where a range is split into halves of equal size.
import type { RawKey } from '../key.ts'
import type { KeyRange } from './key-range.ts'
import type { OrderedView } from './ordered-map.ts'
import { valueLength } from './stored.ts'
import type { Stored } from './stored.ts'

/** The key with which more than half of the bytes of a range are reached, but not its first; `undefined`: none. */
export function middleKey(
  entries: OrderedView<Stored>,
  range: KeyRange | undefined,
): RawKey | undefined {
  if (range === undefined) return undefined
  let all = 0
  entries.scan(range.start, range.end, (key, stored) => {
    all += key.length + valueLength(stored)
    return true
  })
  let passed = 0
  let found: RawKey | undefined
  entries.scan(range.start, range.end, (key, stored) => {
    const isFirst = passed === 0
    passed += key.length + valueLength(stored)
    if (!isFirst && passed * 2 > all) found = key
    return found === undefined
  })
  return found
}
