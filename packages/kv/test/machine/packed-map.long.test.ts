// The packed map against a plain ordered map, and the memory that its pages take.
import { createRandom } from '@quorate/core'
import { orderedMap } from '@quorate/runtime/internal'
import type { OrderedView } from '@quorate/runtime/internal'
import { expect, test } from 'vitest'
import { PAGE_BYTES } from '../../src/machine/entry-page.ts'
import { ALL_KEYS } from '../../src/machine/key-range.ts'
import { keyspace } from '../../src/machine/keyspace.ts'
import { packedMap } from '../../src/machine/packed-map.ts'
import type { Stored } from '../../src/machine/stored.ts'

const SEED = Number(process.env['SOAK_SEED'] ?? 1)

const shown = (stored: Stored | undefined): string | undefined =>
  stored && `${stored.version} ${stored.expiresMs} ${Buffer.from(stored.value).toString('latin1')}`
const entry = (bytes: number, fill = 0): Stored => ({
  value: new Uint8Array(bytes).fill(fill),
  version: 1,
  expiresMs: 0,
})

function scans(view: OrderedView<Stored>, from = '', to?: string, limit = Infinity): string[][] {
  return (['scan', 'scanReverse'] as const).map((scan) => {
    const found: string[] = []
    view[scan](from, to, (key, stored) => found.push(`${key} ${shown(stored)}`) < limit)
    return found
  })
}

test.each([
  { sizes: 'small', keyBytes: [1, 8], valueBytes: [0, 1, 100, 300] },
  { sizes: 'mixed', keyBytes: [1, 16, 300, 4_096], valueBytes: [0, 100, 1_024, 1_025] },
  { sizes: 'largest', keyBytes: [4_096], valueBytes: [0, 1_024] },
])(
  `matches a plain map with $sizes entries, also in captures (SOAK_SEED=${SEED})`,
  ({ keyBytes, valueBytes }) => {
    const random = createRandom(SEED)
    const pick = <T>(list: readonly T[]): T => list[random.below(list.length)] as T
    const keys = Array.from({ length: 800 }, (_, at) =>
      String(at).padEnd(pick(keyBytes), pick(['\0', '\u00ff'])),
    )
    keys.push('\0', '\u00ff'.repeat(4_096))
    const [map, model] = [packedMap(), orderedMap<Stored>()]
    const captures: (readonly [OrderedView<Stored>, OrderedView<Stored>])[] = []
    for (let step = 1; step <= 6_000; step++) {
      const key = pick(keys)
      const isShrinking = step > 2_000 && step < 5_000
      const expiresMs = pick([0, 127, 128, Number.MAX_SAFE_INTEGER])
      const stored = { ...entry(pick(valueBytes), step), version: step ** 3, expiresMs }
      const isDelete = random.below(20) < (isShrinking ? 19 : 3)
      const [got, expected] = [map, model].map((each) => {
        const before = isDelete ? each.delete(key) : each.set(key, stored)
        return `${shown(before)} ${shown(each.get(key))} ${each.size}`
      })
      expect(got).toBe(expected)
      if (step % 700 === 0) captures.push([map.capture(), model.capture()])
      if (step % 50 > 0) continue
      const range = [pick(keys), pick(keys), pick([1, 100])] as const
      expect(scans(map, ...range)).toEqual(scans(model, ...range))
    }
    for (const [got, expected] of [...captures, [map, model] as const])
      expect(scans(got)).toEqual(scans(expected))
  },
)

test.each([
  ['ascending', (at: number) => at],
  ['descending', (at: number) => 1e6 - at],
  ['scattered', (at: number) => Math.imul(at, 0x9e3779b1) >>> 0],
])('pages follow the data when keys arrive in %s order, shrink and are deleted', (_, number) => {
  const map = packedMap()
  const keys = Array.from({ length: 10_000 }, (_key, at) => String(number(at)).padStart(16, '0'))
  for (const key of keys) map.set(key, entry(100))
  expect(map.pageBytes).toBeLessThan(1.4 * 116 * keys.length)
  for (const key of keys) map.set(key, entry(0))
  expect(map.pageBytes).toBeLessThan(3 * 16 * keys.length)
  for (const key of keys) map.delete(key)
  expect(map.pageBytes).toBe(PAGE_BYTES)
})

test('values that a transaction reads or touches survive its other writes to the page', () => {
  const keys = keyspace(
    [
      ['a', entry(100, 1)],
      ['b', entry(100, 2)],
      ['c', entry(100, 3)],
    ],
    ALL_KEYS,
  )
  const success = [
    { type: 'get', key: Buffer.from('a') },
    { type: 'delete', key: Buffer.from('a') },
    { type: 'touch', key: Buffer.from('b'), ttlMs: 1_000 },
  ] as const
  const outcome = keys.run({ comparisons: [], success, failure: [] }, 2, 0, [])
  expect(outcome).toMatchObject({ results: [{ found: { value: entry(100, 1).value } }, {}, {}] })
  expect(keys.get('b')?.value).toEqual(entry(100, 2).value)
})
