// Guarantees that only long keys, non-default options and tight batch limits exercise.
import { expect, test } from 'vitest'
import { boundedLoads, diff, hashRing, murmur3, shardTable, xxh32 } from '../src/index.ts'

test.each(['a', 'é', '€', '😀'])(
  'a key that repeats the character %s has the same hash as its UTF-8 bytes, at any length',
  (character) => {
    // Beyond the last of these lengths the shared buffer is never used, whatever was hashed before.
    for (let length = 1; length < 100_000; length = Math.ceil(length * 1.3)) {
      const key = character.repeat(length)
      const bytes = new TextEncoder().encode(key)
      for (const hash of [murmur3, xxh32])
        expect(hash.hash(key), `${length}`).toBe(hash.hash(bytes))
    }
  },
)

test("splitting a move plan into batches keeps the order of each shard's moves", () => {
  const member = (id: string, at: number) => ({ id, zone: `rack-${at % 3}` })
  const old = ['a', 'b', 'c', 'd', 'e']
  const before = shardTable({ members: old.map(member), shards: 32 })
  const plan = diff(before, before.with({ remove: old, add: ['v', 'w', 'x', 'y'].map(member) }))
  for (const perMember of [1, 2, 5]) {
    for (const total of [2, 7, undefined]) {
      const moves = plan.batches({ perMember, total }).flat()
      expect(moves.toSorted((a, b) => a.shard - b.shard)).toEqual(plan.moves)
    }
  }
})

test('a placement with bounded loads keeps its options when the members change', () => {
  const options = { epsilon: 0.01, slots: 300 }
  const base = hashRing({ members: ['a', 'b', 'c'], virtualNodes: 4 })
  for (const change of [{ add: ['d'] }, { remove: ['a'] }, { reweight: { b: 3 } }]) {
    const changed = boundedLoads(base, options).with(change)
    expect(changed.toJSON()).toEqual(boundedLoads(base.with(change), options).toJSON())
  }
})
