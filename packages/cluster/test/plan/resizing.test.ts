// Plans that shrink the shard map group, or lower the replica count of a shard.
import { describe, expect, test } from 'vitest'
import { hostTable, placementChanged } from '../../src/map/map-machine.ts'
import { planMapShrink } from '../../src/plan/map-planner.ts'
import { planMoves } from '../../src/plan/planner.ts'
import type { ShardMap } from '../../src/protocol/shard-map.ts'

/** Hosts are letters. */
const ids = (letters: string): string[] => letters.split('')

function mapOn(hosts: string, draining = ''): ShardMap {
  return {
    version: 1,
    shards: [{ epoch: 1, voters: ids(hosts) }],
    hosts: hostTable(ids(hosts).map((id) => [id, draining.includes(id) ? 'draining' : 'active'])),
    paused: false,
    map: { hosts: ids(hosts) },
  }
}

describe('the shard map', () => {
  test.each([
    ['abcde', 'a', '', 3, 'bcd'],
    ['abcde', 'a', 'b', 3, 'cde'],
    ['abcde', 'a', '', 4, 'bcde'],
    ['abcde', 'a', '', 5, undefined],
    ['abcde', 'ab', 'cd', 3, undefined],
    ['abcde', '', 'a', 3, undefined],
    ['abc', 'a', '', 3, undefined],
    ['abc', 'a', 'b', 1, 'c'],
  ])(
    'on %s, with %j draining, %j down and %d replicas, shrinks to %s',
    (hosts, draining, down, replicas, to) => {
      const options = { dead: new Set<string>(), suspects: new Set(down), replicas }
      expect(planMapShrink(mapOn(hosts, draining), options)?.to.join('')).toBe(to)
    },
  )

  test.each(['', 'abc', 'ax', 'aa'])('on abc refuses to shrink to %j', (to) => {
    expect(
      placementChanged(mapOn('abc'), { type: 'map-shrink', to: ids(to), reason: '' }, 1),
    ).toMatch(/must shrink/)
  })
})

describe('a shard with too many replicas', () => {
  const options = { dead: new Set<string>(), replicas: 3, movesPerHostMax: 2 }

  test('drops its replicas on unreachable and draining hosts', () => {
    const map = { ...mapOn('abcde', 'a'), replicationFactor: 3 }
    expect(planMoves(map, { ...options, suspects: new Set('b') })).toMatchObject([
      { to: ids('cde') },
    ])
  })

  test('stays in all of its zones', () => {
    const zones = new Map(ids('abc').map((id) => [id, ['east']]))
    const map = { ...mapOn('abcde'), replicationFactor: 3 }
    expect(planMoves(map, { ...options, zones })).toMatchObject([{ to: ids('ade') }])
  })

  test('does not shrink if only the options of a host have a lower factor', () => {
    expect(planMoves(mapOn('abcde'), options)).toEqual([])
  })
})
