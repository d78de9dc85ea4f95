// The ring of messages in flight grows from every position, which random resets seldom let it reach.
import { expect, test } from 'vitest'
import { inflight } from '../src/internal.ts'

test('the window of in-flight messages keeps its order when it grows after wrapping around', () => {
  const last = 70
  for (let acknowledged = 0; acknowledged <= 20; acknowledged++) {
    const window = inflight()
    for (let index = 1; index <= last; index++) {
      window.add(index, index)
      if (index === acknowledged) window.acknowledge(index)
    }
    for (let index = acknowledged; index <= last; index++) {
      window.acknowledge(index)
      const bytes = ((last - index) * (last + index + 1)) / 2
      expect([window.count, window.bytes]).toEqual([last - index, bytes])
    }
  }
})

test('a clone of an in-flight window changes independently of the original', () => {
  const window = inflight()
  for (const index of [1, 2, 3]) window.add(index, 10 * index)
  window.acknowledge(1)
  const copy = window.clone()
  window.reset()
  for (const index of [7, 8]) window.add(index, 1)
  copy.acknowledge(2)
  expect([copy.count, copy.bytes, window.bytes]).toEqual([1, 30, 2])
})
