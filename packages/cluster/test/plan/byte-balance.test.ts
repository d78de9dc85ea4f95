// Balancing shards of unequal size. SOAK_SEED chooses other sizes.
import { createRandom } from '@quorate/core'
import { expect, test } from 'vitest'
import { hostTable } from '../../src/map/map-machine.ts'
import { nextMoves } from '../../src/plan/planner.ts'
import type { ShardMap } from '../../src/protocol/shard-map.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const HOSTS = ['a', 'b', 'c', 'd', 'e']
const options = { dead: new Set<string>(), replicas: 3, movesMax: 4, movesPerHostMax: 2 }

function onThreeOfFive(length: number): ShardMap {
  const shards = Array.from({ length }, () => ({ epoch: 1, voters: HOSTS.slice(0, 3) }))
  return { version: 1, paused: false, shards, hosts: hostTable(HOSTS.map((id) => [id, 'active'])) }
}

function balanced(
  first: ShardMap,
  bytes: readonly number[],
  movesMax: number,
): { map: ShardMap; moves: number } {
  let map = first
  for (let moves = 0; moves <= 2 * bytes.length;) {
    const plan = nextMoves(map, { ...options, movesMax, weights: { bytes, growing: [] } })
    if (plan.length === 0) return { map, moves }
    moves += plan.length
    for (const { shard, to } of plan)
      map = { ...map, shards: map.shards.with(shard, { epoch: 1, voters: to }) }
  }
  throw new Error(`too many moves for the sizes ${bytes.join()}`)
}

test.each([1, 4])(
  `hosts end within a fifth of the mean and stay put, with movesMax %i, SOAK_SEED=${seed}`,
  (movesMax) => {
    const random = createRandom(seed)
    for (let round = 0; round < 200; round++) {
      // Few shards are the hard case.
      const length = 10 + random.below(round % 4 === 0 ? 41 : 3)
      const bytes = Array.from({ length }, () => 20 + random.below(111))
      let { map } = balanced(onThreeOfFive(length), bytes, movesMax)
      const mean = (3 * bytes.reduce((sum, one) => sum + one)) / HOSTS.length
      for (const id of HOSTS) {
        const held = bytes.filter((_, shard) => map.shards[shard]?.voters.includes(id))
        const load = held.reduce((sum, one) => sum + one)
        expect(Math.abs(load / mean - 1), `sizes ${bytes.join()}`).toBeLessThan(0.2)
      }
      const shifted = bytes.map((one) => one * (0.98 + 0.04 * random.fraction()))
      for (const sizes of [shifted, bytes, shifted]) map = balanced(map, sizes, movesMax).map
      expect(balanced(map, bytes, movesMax).moves).toBe(0)
    }
  },
)

test('two shards are exchanged if each is too large to move alone', () => {
  const shards = ['a', 'a', 'b', 'b'].map((id) => ({ epoch: 1, voters: [id] }))
  const map = {
    ...onThreeOfFive(0),
    shards,
    hosts: hostTable([
      ['a', 'active'],
      ['b', 'active'],
    ]),
  }
  const weights = { bytes: [100, 100, 60, 60], growing: [] }
  expect(nextMoves(map, { ...options, replicas: 1, weights })).toMatchObject([
    { shard: 0, to: ['b'], reason: 'a has 200 bytes, b has 120' },
    { shard: 2, to: ['a'] },
  ])
})

test('growing and unmeasured shards are not moved for balance, but are repaired', () => {
  const weighted = { ...options, weights: { bytes: [50, 50, 0], growing: [0] } }
  expect(nextMoves(onThreeOfFive(4), weighted)).toMatchObject([{ shard: 1 }])
  expect(nextMoves(onThreeOfFive(4), { ...weighted, dead: new Set(['a']) })).toHaveLength(4)
})
