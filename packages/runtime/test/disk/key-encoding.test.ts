// Database keys are printable ASCII, and keep or reverse the order of the bytes.
import { expect, test } from 'vitest'
import { ascending, descending, sortable } from '../../src/disk/key-encoding.ts'
import { holds } from '../../src/disk/key-range.ts'

const EDGES = ['\0', '"', '#', '|', '}', '~', '\xff']
const BYTES = Array.from({ length: 256 }, (_, byte) => String.fromCharCode(byte))
const KEYS = BYTES.flatMap((first) => [first, ...EDGES.map((second) => first + second)])

test.each([
  ['ascending', ascending('p'), KEYS],
  ['descending', descending('p'), KEYS.toReversed()],
])('%s keys sort, decode and fall within the bounds of their ranges', (_, order, sorted) => {
  const encoded = KEYS.map((key) => order.encode(key)).sort()
  expect(encoded.join('')).toMatch(/^[!-~]+$/)
  for (const start of ['', ...EDGES]) {
    for (const end of [undefined, `${start}\0`, ...EDGES]) {
      const [gte, lt] = order.bounds({ start, end })
      const found = encoded.filter((key) => key >= gte && key < lt).map((key) => order.decode(key))
      expect(found.join()).toBe(sorted.filter((key) => holds({ start, end }, key)).join())
    }
  }
})

test('numbers sort by value, after the record numbers of release 0.1.0', () => {
  const names = ['ffffffffffff', ...[0, 9, 10, 35, 36, 1_296, 2 ** 47].map(sortable)]
  expect(names.toSorted()).toEqual(names)
})
