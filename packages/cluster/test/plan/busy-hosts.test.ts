// The choice of a destination when the least loaded host has reached its move limit.
import { expect, test } from 'vitest'
import { hostTable } from '../../src/map/map-machine.ts'
import { planMoves } from '../../src/plan/planner.ts'
import type { ShardMap } from '../../src/protocol/shard-map.ts'

const members = ['a', 'b', 'c', 'd']
const hosts = hostTable([...members, 'e'].map((id) => [id, 'active'] as const))
const held = { epoch: 1, voters: ['a', 'b', 'c'] }
const moving = { ...held, move: { id: 1, to: ['b', 'c', 'e'], reason: '' } }
// The last shard has a replica on d. Candidate e has fewer replicas than c, but is busy.
const shards = [moving, held, { epoch: 1, voters: ['a', 'b', 'd'] }]
const placement: ShardMap = { version: 1, shards, hosts, paused: false }
const options = { dead: new Set(['d']), replicas: 3, movesPerHostMax: 1 }

test('a repair picks the least loaded host with a free move slot', () => {
  expect(planMoves(placement, options)).toMatchObject([{ to: ['a', 'b', 'c'] }])
  const higherLimit = { ...options, movesPerHostMax: 2 }
  expect(planMoves(placement, higherLimit)).toMatchObject([{ to: ['a', 'b', 'e'] }])
})

test('a repair waits for a busy host if the free hosts would share a zone', () => {
  const zones = new Map(['a', 'c'].map((id) => [id, ['east']]))
  expect(planMoves(placement, { ...options, zones })).toEqual([])
})

test('a drain waits for the least loaded host, so that balancing need not move the replica again', () => {
  const draining: ShardMap = { ...placement, hosts: { ...hosts, d: 'draining' } }
  expect(planMoves(draining, { ...options, dead: new Set() })).toEqual([])
})
