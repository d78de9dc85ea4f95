// A quick copy equals a round trip through JSON, or leaves the value to that round trip.
import { expect, test } from 'vitest'
import { quickCopy } from '../../src/json/quick-copy.ts'
import { withoutPrototypes } from '../../src/json/values.ts'

test('quickCopy returns what a round trip through JSON returns, and shares no object', () => {
  const shared = { zero: -0 }
  const value = { b: [shared, shared], 1: null, absent: undefined, ['__proto__']: { a: '\ud800' } }
  const copy = quickCopy(value)!
  expect(copy).toStrictEqual(withoutPrototypes(JSON.parse(JSON.stringify(value))))
  expect(JSON.stringify(copy)).toBe(JSON.stringify(value))
  expect(Object.getPrototypeOf(copy.b[0])).toBeNull()
  expect(new Set([shared, ...copy.b]).size).toBe(3)
})

test('quickCopy refuses every value that JSON would change or refuse', () => {
  const cycle: unknown[] = []
  cycle.push(cycle, cycle)
  const values = [NaN, 1n, new Date(0), new Map(), [undefined], () => 1, { toJSON: () => 1 }, cycle]
  expect(values.filter((value) => quickCopy({ value }) !== undefined)).toEqual([])
})
