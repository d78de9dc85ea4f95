// The heap estimate of objects that share their property names.
import { expect, test } from 'vitest'
import { footprint } from '../../src/json/values.ts'
import { run, stateOf, treeOf } from './trees.ts'

const rows = <T>(of: (n: number) => T, length = 100): T[] => Array.from({ length }, (_, n) => of(n))
const row = (n: number) => ({ id: n, isDone: false, priority: 1 })

test('objects with the same names count less, and deleting them returns to the size of an empty state', () => {
  const tree = treeOf(rows(row))
  expect(tree.bytes).toBeLessThan(0.4 * tree.footprint)
  run(tree, (state) => state.splice(10, 50))
  expect(tree.bytes).toBe(treeOf(rows(row, 50)).bytes)
  run(tree, (state) => (state.length = 0))
  expect(tree.bytes).toBe(treeOf([]).bytes)
})

test.each<[string, (n: number) => object]>([
  ['unique names', (n) => ({ [`id-${n}`]: true })],
  [
    'unique combinations of common names',
    (n) => ({ [`a${n % 10}`]: 1, [`b${Math.floor(n / 10)}`]: 1 }),
  ],
  ['integer keys', () => ({ 500: true })],
  ['128 names', () => Object.fromEntries(rows((n) => [`name${n}`, 0], 128))],
])('objects with %s count in full', (_, of) => {
  const tree = treeOf(rows(of))
  expect(tree.bytes).toBe(tree.footprint)
})

test('an object that gains or loses a property counts in full, without affecting other objects', () => {
  const tree = treeOf(rows(row))
  const others = treeOf(rows(row, 99)).bytes
  for (let turn = 0; turn < 3; turn++) {
    run(tree, (state) => (state[99].note = 1))
    run(tree, (state) => delete state[99].note)
  }
  expect(tree.bytes).toBe(others + footprint(stateOf(tree), 99, row(99)))
  run(tree, (state) => void state.pop())
  expect(tree.bytes).toBe(others)
})

test('a common shape is recognized after many unique shapes', () => {
  const tree = treeOf({ unique: rows((n) => ({ [`id-${n}`]: true }), 3_000) })
  const before = tree.bytes
  run(tree, (state) => (state.rows = rows(row, 10_000)))
  expect(tree.bytes - before).toBeLessThan(0.5 * (tree.footprint - before))
})

test('the footprint keeps the unit of stored charges', () => {
  expect(footprint({}, 'key', { tags: ['é', '€', 1] })).toBe(131 + 132 + 29 + 30 + 12)
})
