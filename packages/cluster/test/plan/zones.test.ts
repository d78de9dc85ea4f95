// The planners spread the replicas of each group across zones.
import { rangeTable } from '@quorate/ring'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { hostTable } from '../../src/map/map-machine.ts'
import { planMap } from '../../src/plan/map-planner.ts'
import { planMoves } from '../../src/plan/planner.ts'
import { hostZones, spread } from '../../src/plan/zones.ts'
import type { HostZones } from '../../src/plan/zones.ts'
import type { ShardMap } from '../../src/protocol/shard-map.ts'

const first = ['a', 'b', 'c']
const FIVE = { a: 'x', b: 'x', c: 'y', d: 'x', e: 'y' }
const withoutZones = rangeTable({ members: ['a'], replicas: 1 })
const zonesOf = (given: unknown): HostZones => hostZones(withoutZones, given)
const planning = { dead: new Set<string>(), replicas: 3, movesPerHostMax: 2 }

function placed(hosts: readonly string[], shards: readonly (readonly string[])[]): ShardMap {
  return {
    version: 1,
    shards: shards.map((voters) => ({ epoch: 1, voters })),
    hosts: hostTable(hosts.map((id) => [id, 'active'] as const)),
    paused: false,
  }
}

test('a shard and the shard map grow into unused zones', () => {
  const zones = zonesOf({ a: 'x', b: 'x', c: 'y', d: 'y', e: 'z' })
  const placement = { ...placed(Object.keys(FIVE), [['a']]), map: { hosts: ['a'] } }
  const to = ['a', 'c', 'e']
  expect(planMoves(placement, { ...planning, zones })).toMatchObject([{ to }])
  expect(planMap(placement, { dead: planning.dead, asked: 3, zones })).toMatchObject({ to })
})

test('a cordoned host keeps a replica that shares a zone', () => {
  const zones = zonesOf({ a: 'x', b: 'x', c: 'y', d: 'z' })
  const placement = placed(['a', 'b', 'c', 'd'], [first])
  const plan = (...cordoned: string[]): unknown => {
    const states = hostTable(cordoned.map((id) => [id, 'cordoned'] as const))
    const hosts = { ...placement.hosts, ...states }
    return planMoves({ ...placement, hosts }, { ...planning, zones })
  }
  expect(plan('a')).toMatchObject([{ to: ['a', 'c', 'd'] }])
  expect(plan('a', 'b')).toEqual([])
})

test('outer zones take precedence over inner zones, and a host without a zone is its own zone', () => {
  const [east, west] = [['east', '1'] as const, ['west', '1'] as const]
  const zones = zonesOf({
    a: east,
    b: west,
    c: ['west', '2'],
    d: ['west', '3'],
    e: east,
    f: ['east', '2'],
  })
  expect(spread(zones, first, ['d', 'e'], 1)).toEqual(['e'])
  expect(spread(zones, first, ['d', 'e', 'f'], 1)).toEqual(['f'])
  expect(spread(zones, first, ['f', 'unnamed'], 1)).toEqual(['unnamed'])
})

test('balancing never reduces zone diversity, and converges to the maximum', () => {
  const hosts = ['a', 'b', 'c', 'd', 'e', 'f', 'g']
  const names = fc.array(fc.constantFrom('x', 'y', 'z'), { minLength: 7, maxLength: 7 })
  const three = fc.subarray(hosts, { minLength: 3, maxLength: 3 })
  fc.assert(
    fc.property(names, fc.array(three, { maxLength: 24 }), (zone, initial) => {
      const zones = zonesOf(Object.fromEntries(hosts.map((id, at) => [id, zone[at]])))
      const count = (some: readonly string[] = []): number =>
        new Set(some.map((id) => zones.get(id)?.[0])).size
      const shards: (readonly string[])[] = [...initial]
      for (let rounds = 0; ; rounds++) {
        expect(rounds).toBeLessThan(200)
        const moves = planMoves(placed(hosts, shards), { ...planning, zones })
        if (moves.length === 0) break
        for (const { shard, to } of moves) {
          expect(count(to)).toBeGreaterThanOrEqual(count(shards[shard]))
          shards[shard] = to
        }
      }
      for (const voters of shards) expect(count(voters)).toBe(count(hosts))
    }),
  )
})

test.each([
  ['x'],
  [null],
  [['x']],
  [new Map([['a', 'x']])],
  [{ a: '' }],
  [{ a: [] }],
  [{ a: [1] }],
  [{ 'no id': 'x' }],
  [{ a: ['1', '2', '3', '4', '5'] }],
])('rejects the zones %j with INVALID_OPTIONS', (given) => {
  expect(() => zonesOf(given)).toThrow(expect.objectContaining({ code: 'INVALID_OPTIONS' }))
})
