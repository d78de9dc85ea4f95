// A shard without a quorum cannot change its membership, so it must not use the move slots that other repairs need.
import { expect, test } from 'vitest'
import { hostTable } from '../../src/map/map-machine.ts'
import { nextMoves } from '../../src/plan/planner.ts'
import type { ShardMap, ShardPlacement } from '../../src/protocol/shard-map.ts'

const options = { dead: new Set(['e', 'f']), replicas: 3, movesMax: 1, movesPerHostMax: 1 }
const stuck = { epoch: 1, voters: ['a', 'e', 'f'] }
const degraded = { epoch: 1, voters: ['a', 'b', 'e'] }
const move = { id: 7, to: ['a', 'c', 'f'], reason: '', dead: 'e' }

function placed(...shards: ShardPlacement[]): ShardMap {
  const hosts = hostTable(['a', 'b', 'c', 'd', 'e', 'f'].map((id) => [id, 'active'] as const))
  return { version: 1, shards, hosts, paused: false }
}

test('a shard with a quorum is repaired before a shard without', () => {
  expect(nextMoves(placed(stuck, degraded), options)).toMatchObject([{ shard: 1 }])
})

test('a move without a quorum counts towards neither movesMax nor movesPerHostMax', () => {
  const placement = placed({ ...stuck, move }, degraded)
  const planned = nextMoves(placement, { ...options, unsound: new Set(['d']) })
  expect(planned).toMatchObject([{ shard: 1, to: ['a', 'b', 'c'] }])
})

test('a failed replica does not count towards the quorum', () => {
  const failed = new Map([[0, new Set(['b'])]])
  const planned = nextMoves(placed(degraded, degraded), { ...options, failed })
  expect(planned).toMatchObject([{ shard: 1 }])
})

test('a shard without a quorum gets a spare move slot, because an operator may recover it', () => {
  expect(nextMoves(placed(stuck, stuck), options)).toMatchObject([{ shard: 0 }])
  expect(nextMoves(placed({ ...stuck, move }, stuck), options)).toEqual([])
})

test('a move with a quorum uses a move slot', () => {
  const moving = { ...degraded, move: { ...move, to: ['a', 'b', 'c'] } }
  expect(nextMoves(placed(moving, degraded, stuck), options)).toEqual([])
})

test('a voter is removed without replacement only if the remaining voters have a quorum', () => {
  const shrunk = (voters: string[]): ShardMap => ({
    ...placed({ epoch: 1, voters }),
    hosts: hostTable(voters.map((id) => [id, id === 'b' ? 'draining' : 'active'] as const)),
  })
  // Neither the suspect nor the failed host counts towards that majority.
  const lowered = { ...options, suspects: new Set(['a']), replicas: 2 }
  expect(nextMoves(shrunk(['a', 'b', 'e']), lowered)).toEqual([])
  expect(nextMoves(shrunk(['a', 'b', 'c', 'e']), lowered)).toMatchObject([{ to: ['a', 'b', 'c'] }])
})
