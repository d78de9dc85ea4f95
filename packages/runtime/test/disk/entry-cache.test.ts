// The cache of index ranges against a plain set, with random reads, changes and evictions.
import { createRandom } from '@quorate/core'
import { assert, expect, test } from 'vitest'
import { EntryCache } from '../../src/program/disk/entry-cache.ts'

const SEED = Number(process.env['SOAK_SEED'] ?? 1)

test.each([600, 3_000, 1e6])(
  `a cache of %i bytes lists only complete parts of a range (SOAK_SEED=${SEED})`,
  (bytesMax) => {
    const random = createRandom(SEED)
    const pick = (): string => `${100 + random.below(200)}${random.below(4) === 0 ? '\0' : ''}`
    const [cache, model] = [new EntryCache(() => bytesMax), new Set<string>()]
    const within = (start: string, end: string): string[] =>
      [...model].filter((entry) => start <= entry && entry < end).sort()
    const change = (): readonly [string, boolean] => {
      const [entry, exists] = [pick(), random.below(2) === 0]
      model[exists ? 'add' : 'delete'](entry)
      cache.change(entry, exists)
      return [entry, exists]
    }
    let hits = 0
    for (let step = 0; step < 3_000; step++) {
      const start = pick()
      const end = `${Number.parseInt(start) + 1 + random.below(12)}`
      const [reverse, limit] = [random.below(2) === 0, 1 + random.below(8)]
      const { keys, rest } = cache.list({ start, end }, reverse, limit)
      const ordered = (entries: string[]): string[] => (reverse ? entries.reverse() : entries)
      const unread = rest === undefined ? [] : within(rest.start, rest.end)
      assert.deepEqual(
        [...keys, ...ordered([...unread])].slice(0, limit),
        ordered(within(start, end)).slice(0, limit),
      )
      const changes = [change(), change()]
      if (rest === undefined) hits++
      else cache.add(rest, unread, changes)
      assert.isAtMost(cache.bytes, bytesMax)
    }
    expect(hits).toBeGreaterThan(0)
  },
)
