// Hosts with full disks get no new replicas, and report their incoming replicas as failed.
import { expect, test } from 'vitest'
import type { PlacedStore } from '../../src/hosts/placed-store.ts'
import { hostTable } from '../../src/map/map-machine.ts'
import { planMap } from '../../src/plan/map-planner.ts'
import { planMoves } from '../../src/plan/planner.ts'
import { THE_MAP } from '../../src/protocol/admin.ts'
import type { ShardMap } from '../../src/protocol/shard-map.ts'
import { withFullDisk } from '../../src/reconcile/admin-handler.ts'

const hosts = hostTable(['a', 'b', 'c', 'd'].map((id) => [id, 'active'] as const))
const held = { epoch: 1, voters: ['a', 'b', 'c'] }
const placement: ShardMap = { version: 1, shards: [held, held], hosts, paused: false }

test('balancing moves replicas off full disks, and never onto them', () => {
  const options = { dead: new Set<string>(), replicas: 3, movesPerHostMax: 2 }
  expect(planMoves(placement, { ...options, full: new Set(held.voters) })).toHaveLength(1)
  expect(planMoves(placement, { ...options, full: new Set(['d']) })).toEqual([])
})

test('a nearly full disk gets a shard map replica only as the last resort for a lost host', () => {
  const five = hostTable(['a', 'b', 'c', 'd', 'e'].map((id) => [id, 'active'] as const))
  const mapped = { ...placement, hosts: five, map: { hosts: held.voters } }
  const planned = (dead: readonly string[], full: readonly string[]): unknown =>
    planMap(mapped, { dead: new Set(dead), full: new Set(full), asked: 5 })?.to
  expect(planned(['c'], ['d', 'e'])).toEqual(['a', 'b', 'd'])
  expect(planned(['c'], ['d'])).toEqual(['a', 'b', 'e'])
  expect(planned([], ['d'])).toBeUndefined()
})

test.each([
  ['a', []],
  ['d', [1, THE_MAP]],
])('with a full disk, only the new replicas of %s count as failed', (id, shards) => {
  const move = { id: 1, to: ['a', 'b', 'd'], reason: '' }
  const moving = {
    ...placement,
    shards: [held, { ...held, move }],
    map: { hosts: held.voters, move },
  }
  const store = { host: { id, health: () => ({ reasons: [{ code: 'SPACE_LOW' }] }) } }
  const report = withFullDisk(
    { shards: [], isUnsound: false },
    store as unknown as PlacedStore,
    moving,
  )
  expect(report).toEqual({ shards, isUnsound: false, isFull: true })
})
