// Zones in the shard map: how they are recorded and reported, and how the map and new sets follow them.
import { crc32c, encodeUtf8 } from '@quorate/core'
import fc from 'fast-check'
import { mapWith } from '@quorate/test-support/cluster/maps'
import { expect, test } from 'vitest'
import { MapMachine, hostTable, placementChanged } from '../../src/map/map-machine.ts'
import { planMap, planMapShrink } from '../../src/plan/map-planner.ts'
import { placeSet } from '../../src/plan/set-planner.ts'
import { zoneStatus } from '../../src/plan/zone-status.ts'
import type { PlacementChange } from '../../src/protocol/map-changes.ts'
import type { ShardMap } from '../../src/protocol/shard-map.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const zones = { a: 'x', b: 'x', c: 'x', d: 'y', e: 'z' }
const options = { dead: new Set<string>(), asked: 5, replicas: 3 }

function changed(map: ShardMap, command: PlacementChange): ShardMap {
  const next = placementChanged(map, command, 1)
  if (typeof next === 'string') throw new Error(next)
  return next
}

test('a joining host brings its zone only into a map with zones, and a leaving host removes it', () => {
  const join = { type: 'host', id: '__proto__', state: 'active', zone: 'y' } as const
  expect(changed(mapWith(), join).zones).toBeUndefined()
  const joined = changed(changed(mapWith(), { type: 'zone', id: 'a', zone: 'x' }), join)
  expect(JSON.stringify(joined.zones)).toBe('{"a":"x","__proto__":"y"}')
  expect(JSON.stringify(changed(joined, { ...join, state: 'gone' }).zones)).toBe('{"a":"x"}')
  expect(() => changed(joined, { type: 'zone', id: 'q', zone: 'x' })).toThrow('there is no host q')
})

test.each([0, 0x20e5_20e5])(
  'a snapshot with the checksum mask %i keeps the zones',
  async (mask) => {
    const [, body] = [...new MapMachine({ ...mapWith(), zones }).snapshot()] as [
      unknown,
      Uint8Array,
    ]
    const checksum = ((crc32c(body) ^ mask) >>> 0).toString(16).padStart(8, '0')
    const chunks = [encodeUtf8(`${checksum}\n`), body]
    const restored = new MapMachine(mapWith())
    await restored.restore(
      (async function* () {
        yield* chunks
      })(),
    )
    expect(restored.placement.zones).toEqual(zones)
  },
)

test('the map settles in any layout, and with three zones survives the loss of each', () => {
  const layouts = fc.array(fc.constantFrom('w', 'x', 'x', 'y', 'z'), { minLength: 3, maxLength: 9 })
  const settles = fc.property(layouts, fc.constantFrom(1, 3, 5), (layout, size) => {
    const ids = layout.map((_, at) => `h${at}`)
    let map: ShardMap = {
      ...mapWith(),
      hosts: hostTable(ids.map((id) => [id, 'active'])),
      zones: Object.fromEntries(layout.map((zone, at) => [`h${at}`, zone])),
      map: { hosts: ids.slice(0, size) },
    }
    for (let step = 0; ; step++) {
      expect(step).toBeLessThan(8)
      const move = planMap(map, options)
      const planned = move ?? planMapShrink(map, options)
      if (planned === undefined) break
      map = changed(map, { type: move ? 'map-plan' : 'map-shrink', ...planned })
      map = changed(map, { type: 'map-complete', move: 1 })
    }
    expect(map.map?.hosts.length).toBeGreaterThanOrEqual(3)
    expect(zoneStatus(map).zones?.some(({ isMapAtRisk }) => isMapAtRisk)).toBe(
      new Set(layout).size < 3,
    )
  })
  fc.assert(settles, { seed, numRuns: 1_000 })
})

test('zones do not shrink the map below the replication factor, or while a voter is down', () => {
  const map = { ...mapWith(), zones, map: { hosts: Object.keys(zones) } }
  expect(planMapShrink(map, options)?.to).toEqual(['a', 'd', 'e'])
  expect(planMapShrink(map, { ...options, replicas: 5 })).toBeUndefined()
  expect(planMapShrink(map, { ...options, suspects: new Set('e') })).toBeUndefined()
})

test.each(['dead', 'full', 'unsound', 'suspects'])(
  'the map has three voters if five would need a host in %s',
  (state) => {
    const six = { ...zones, f: 'y' }
    const hosts = hostTable(Object.keys(six).map((id) => [id, 'active']))
    const on = (ids: string): ShardMap => ({
      ...mapWith(),
      hosts,
      zones: six,
      map: { hosts: ids.split('') },
    })
    const without = { ...options, [state]: new Set('f') }
    expect(planMap(on('ade'), options)?.to).toContain('f')
    expect(planMap(on('ade'), without)).toBeUndefined()
    // A restart does not shrink the map.
    expect(planMapShrink(on('abcde'), without)?.to.join('')).toBe(
      state === 'suspects' ? undefined : 'ade',
    )
  },
)

test('a new set uses every zone', () => {
  const hosts = Object.keys(zones).map((id) => ({ id, disk: id, since: 0 }))
  const map = { ...mapWith(), zones, kinds: [{ name: 'log', hosts }] }
  const placed = placeSet(map, { kind: 'log', shards: 2, replicas: 3 }, undefined, () => true)
  expect(placed.map((voters) => voters.join(''))).toEqual(['ade', 'bde'])
})

test('the status names the groups with at least half of their voters in one zone', () => {
  const sets = [{ id: 1, kind: 'log', name: 't', group: 't', shards: mapWith({}).shards }]
  const map = { ...mapWith({}, { voters: ['a', 'd', 'e'] }, { voters: ['a', 'd'] }), sets }
  expect(zoneStatus(map)).toEqual({})
  expect(zoneStatus({ ...map, zones }).zones).toMatchObject([
    { name: 'x', shardsAtRisk: [0, 2], setsAtRisk: [{ name: 't' }], isMapAtRisk: true },
    { name: 'y', shardsAtRisk: [2], setsAtRisk: [], isMapAtRisk: false },
    { name: 'z', shardsAtRisk: [], hosts: ['e'] },
  ])
})
