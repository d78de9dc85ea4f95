// The order of keys and the history of changed keys, against plain models.
import { createRandom } from '@quorate/core'
import { expect, test } from 'vitest'
import { SortedKeys } from '../../src/store/keys/sorted-keys.ts'
import { KeyChanges, keyHash } from '../../src/store/queries/key-changes.ts'

const seed = Number(process.env.SOAK_SEED ?? 1)

test(`sorted keys equal a sorted set while it grows, empties and grows again (SOAK_SEED=${seed})`, () => {
  const [random, sorted, model] = [createRandom(seed), new SortedKeys(), new Set<string>()]
  for (const addPercent of [90, 10, 0, 50]) {
    for (let step = 0; step < 15_000; step++) {
      const [key, method] = [
        `${random.below(2_000)}`,
        random.below(100) < addPercent ? 'add' : 'delete',
      ] as const
      for (const set of [sorted, model]) set[method](key)
    }
    for (const first of ['', `${random.below(2_000)}`, 'z'])
      expect([...sorted.from(first)]).toEqual([...model].filter((key) => key >= first).sort())
    for (const end of [undefined, '', `${random.below(2_000)}`, 'z'])
      expect([...sorted.before(end)]).toEqual(
        [...model]
          .filter((key) => key < (end ?? 'z'))
          .sort()
          .reverse(),
      )
    // This empties whole chunks in the middle.
    for (const key of model) if (key.startsWith('1') && model.delete(key)) sorted.delete(key)
  }
})

test('a cursor yields the later changes, unless it is too old or from another history', () => {
  let ids = 0
  const changes = new KeyChanges(() => `${ids++}`)
  const oldest = changes.cursor()
  for (let round = 0; round < 6; round++) {
    const cursor = changes.cursor()
    const keys = ['same', ...Array.from({ length: 3_000 }, (_, at) => `${round}/${at}`), 'same']
    for (const key of keys) changes.add(key)
    expect(changes.since(cursor)).toEqual([...new Set(keys.map(keyHash))])
  }
  expect(changes.since(oldest)).toBeUndefined()
  const beforeSnapshot = changes.cursor()
  changes.add(undefined)
  expect(changes.since(changes.cursor())).toEqual([])
  expect(changes.since(beforeSnapshot)).toBeUndefined()
})
