// A table of calls against a Map, with calls that end soon and calls that stay.
import { expect, test } from 'vitest'
import { createRandom } from '../src/index.ts'
import { CallTable } from '../src/internal.ts'

interface Call {
  readonly id: number
}

test.each([1, 2, 3])(
  'a CallTable holds the same calls as a Map after random changes (seed %i)',
  (seed) => {
    const random = createRandom(seed)
    const table = new CallTable<Call>()
    const model = new Map<number, Call>()
    let id = seed === 3 ? 2 ** 40 : 0
    for (const target of [3, 40, 2, 1_500, 0, 5]) {
      for (let step = 0; step < 4_000; step++) {
        if (model.size < target) {
          const call = { id: ++id }
          table.add(call)
          model.set(id, call)
        } else if (model.size > 0) {
          // Mostly a new call ends, so that old ones are overtaken.
          const calls = [...model.values()]
          const call = calls.at(
            -1 - random.below(Math.min(calls.length, step % 50 ? 2 : 999)),
          ) as Call
          table.remove(call)
          model.delete(call.id)
        }
        const asked = id - random.below(200)
        expect(table.get(asked)).toBe(model.get(asked))
      }
      expect(table.size).toBe(model.size)
      expect([...table.matching()]).toEqual([...model.values()])
    }
  },
)

test('CallTable.matching skips calls that do not match or are removed during the iteration', () => {
  const table = new CallTable<Call>()
  for (let id = 1; id <= 6; id++) table.add({ id })
  const seen: number[] = []
  for (const { id } of table.matching((call) => call.id % 2 === 0)) {
    seen.push(id)
    if (id === 2) table.remove(table.get(4) as Call)
  }
  expect(seen).toEqual([2, 6])
})
