// The order of slices, and the ratios that are reported for them.
import { expect, test } from 'vitest'
import { alternate, ratio } from '../src/slices.ts'

test('stores take turns, backwards in every other round', async () => {
  let turn = 0
  const slices = await alternate(['a', 'b'], 3, (side) => Promise.resolve(`${side}${turn++}`))
  expect(slices.map((own) => own.join(' '))).toEqual(['a0 a3 a4', 'b1 b2 b5'])
})

test('a ratio compares slices of the same round, and has its range', () => {
  const own = [{ rate: 20 }, { rate: 300 }, { rate: 50 }]
  expect(ratio(own, [{ rate: 10 }, { rate: 100 }, { rate: 50 }], 'rate')).toBe('2 (1 to 3)')
})
