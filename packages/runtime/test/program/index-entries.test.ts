// The order of index entries, and the ranges that `where` and `range` select.
import { expect, test } from 'vitest'
import {
  entryEncoder,
  indexRangeOf,
  isInRange,
  keyOfEntry,
} from '../../src/program/store/indexes/index-entries.ts'

const FIELDS = ['value', 'next']
const NUMBERS = [-1e300, -64, -1.5, -1, -5e-324, 0, 5e-324, 1, 1 + 2 ** -52, 2, 1.8e12, 1.8e12 + 1]
const STRINGS = [
  '',
  '\0',
  '\u0001',
  '\u0003',
  ' ',
  'a',
  'a\0',
  'a b',
  'ab',
  '~',
  'é',
  '😀',
  '\uffff',
]
const ASCENDING = [null, false, true, ...NUMBERS, ...STRINGS]

const selected = (where: object, range?: object): unknown[] =>
  ASCENDING.filter((value) => isInRange(indexRangeOf(FIELDS, where, range), 'key', { value }))

test('entries sort by their first field, whatever follows it, and contain their key', () => {
  const encode = entryEncoder(FIELDS)
  const entries = ASCENDING.flatMap((value) => [
    ...encode('', { value, next: null }),
    ...encode('\u0001\ud800é', { value, next: '\uffff' }),
  ])
  expect([...new Set(entries)].sort()).toEqual(entries)
  expect(new Set(entries.map((entry) => keyOfEntry(FIELDS, entry)))).toEqual(
    new Set(['', '\u0001\ud800é']),
  )
})

test('where selects one value, and a bound only values of its own type', () => {
  for (const value of ASCENDING) expect(selected({ value })).toEqual([value])
  expect(selected({ value: -0 })).toEqual([0])
  for (const values of [NUMBERS, STRINGS])
    for (const [at, bound] of values.entries())
      expect(
        ['lt', 'lte', 'gte', 'gt'].map((name) => selected({}, { value: { [name]: bound } })),
      ).toEqual([
        values.slice(0, at),
        values.slice(0, at + 1),
        values.slice(at),
        values.slice(at + 1),
      ])
  expect(selected({}, { value: { prefix: 'a' } })).toEqual(['a', 'a\0', 'a b', 'ab'])
  expect(() => selected({}, { value: { lt: Number.NaN } })).toThrow('a bound must be')
})

test('an array has one entry for each distinct element, and long strings stay distinct', () => {
  const long = 'x'.repeat(5_000)
  const entries = entryEncoder(['tags[]'])('key', { tags: ['a', 1, 'a', long, `${long}!`] })
  expect(entries.map(({ length }) => length < 400)).toEqual([true, true, true, true])
  expect(entryEncoder(['tags[]'])('key', { tags: 'a' })).toEqual([])
})
