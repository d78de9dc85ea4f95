// The index of watches, compared with a list.
import { createRandom } from '@quorate/core'
import { expect, test } from 'vitest'
import { PrefixIndex } from '../../src/watch/host/prefix-index.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)

test(`the index visits exactly the matching watches, and frees its nodes, seed ${seed}`, () => {
  const random = createRandom(seed)
  const text = (): string =>
    Array.from({ length: random.below(6) }, () => '\0a\u00FF'[random.below(3)]).join('')
  const items: { id: number; prefix: string; exact: boolean }[] = []
  const index = new PrefixIndex<(typeof items)[number]>()
  for (let id = 0; id < 3_000; id++) {
    const item = { id, prefix: text(), exact: random.below(3) === 0 }
    items.push(item)
    index.add(item)
    for (const removed of items.splice(random.below(100), 2)) index.delete(removed)
    const [key, found] = [text(), [] as number[]]
    index.match(key, (one) => found.push(one.id))
    const matching = items.filter(({ prefix, exact }) =>
      exact ? key === prefix : key.startsWith(prefix),
    )
    expect(found.toSorted((a, b) => a - b)).toEqual(matching.map((one) => one.id))
  }
  for (const item of items) index.delete(item)
  expect(index.isEmpty).toBe(true)
})
