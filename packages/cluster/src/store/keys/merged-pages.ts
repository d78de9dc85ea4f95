// Merges the sorted pages of keys or index entries that shards have listed.
import type { EachRange, StoreKeysPage } from './key-range.ts'

const LENGTH_MAX = 262_144

/**
 * Merges two sorted pages. A page's `next` is the key at which fetching stopped, and is absent if
 * no keys remain. The merged page does not go beyond the earlier of the two `next` keys, because it
 * could otherwise skip keys that were not fetched.
 */
export function merged(
  one: StoreKeysPage,
  other: StoreKeysPage,
  { limit, reverse }: Pick<EachRange, 'limit' | 'reverse'>,
): StoreKeysPage {
  const precedes = (a: string, b: string): boolean => (reverse === true ? a > b : a < b)
  const ends = [one.next, other.next].filter((next) => next !== undefined)
  const [end] = ends.sort((x, y) => (precedes(x, y) ? -1 : 1))
  const upToEnd = ({ keys }: StoreKeysPage): readonly string[] =>
    end === undefined ? keys : keys.slice(0, keys.findLastIndex((key) => !precedes(end, key)) + 1)
  const [a, b] = [upToEnd(one), upToEnd(other)]
  const keys: string[] = []
  const count = Math.min(a.length + b.length, limit)
  for (let left = 0, right = 0; left + right < count;) {
    const isLeft =
      right === b.length || (left < a.length && precedes(a[left] as string, b[right] as string))
    keys.push((isLeft ? a[left++] : b[right++]) as string)
  }
  const next = a.length + b.length > limit ? keys.at(-1) : end
  return next === undefined ? { keys } : { keys, next }
}

/** Like {@link merged}, but ends the page once its keys exceed `LENGTH_MAX` characters. */
export function mergedWithinLength(...given: Parameters<typeof merged>): StoreKeysPage {
  const page = merged(...given)
  let length = 0
  const last = page.keys.findIndex((key) => (length += key.length) > LENGTH_MAX)
  return last < 0 ? page : { keys: page.keys.slice(0, last + 1), next: page.keys[last] }
}
