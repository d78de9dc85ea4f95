// The ring of messages in flight grows from every position, which random resets seldom let it reach.
import { expect, test } from 'vitest'
import { inflight } from '../src/algorithm/index.ts'

test('a window that has wrapped around keeps its order when it grows', () => {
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
