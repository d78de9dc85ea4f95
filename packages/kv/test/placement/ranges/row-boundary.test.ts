// Where a range is split when the first byte of a key is its row.
import { expect, test } from 'vitest'
import { rowBoundary } from '../../../src/placement/ranges/row-boundary.ts'

test.each([
  ['before the row', '6205', { start: '61' }, '62'],
  ['after the first row', '6205', { start: '62' }, '63'],
  ['after a row that was split by hand', '6205', { start: '6201', end: '70' }, '63'],
  ['nowhere in a single row', '6205', { start: '62', end: '63' }, undefined],
  ['nowhere in the last possible row', 'ff05', { start: 'ff' }, undefined],
])('splits %s', (_, at, range, expected) => {
  expect(rowBoundary(at, range, () => 1)).toBe(expected)
})

test.each([0, -1, NaN])('refuses a prefix of %d bytes', (length) => {
  expect(() => rowBoundary('6205', { start: '' }, () => length)).toThrow('positive integer')
})
