// The shard map and the planner at the limit of 8,192 shards in sets.
import { defaultLimits } from '@quorate/core'
import { expect, test } from 'vitest'
import { MapMachine, encodeChange, hostTable } from '../src/map/map-machine.ts'
import { setOf } from '../src/map/shards.ts'
import type { PlacementChange } from '../src/protocol/map-changes.ts'
import { nextSetMoves, placeSet } from '../src/plan/set-planner.ts'

test('a full map fits into a frame, survives a snapshot, and moves shards of several sets to a new host', async () => {
  const empty = { version: 1, shards: [], hosts: hostTable([]), paused: false }
  const machine = new MapMachine(empty)
  const kind = 'topics'
  let index = 0
  const apply = (change: PlacementChange): unknown =>
    machine.apply([{ index: ++index, payload: encodeChange(change) }])
  const join = (host: string): void => {
    apply({ type: 'host', id: host, state: 'active' })
    apply({ type: 'set-register', kind, isService: false, host, disk: host })
  }
  for (const at of [0, 1, 2, 3]) join(`quorate-${at}`)
  for (const name of ['first', 'second', 'refused']) {
    const voters = placeSet(
      machine.placement,
      { kind, shards: 4_096, replicas: 3 },
      undefined,
      () => true,
    )
    apply({ type: 'set-create', set: { kind, name, group: 't{set}-{shard}' }, voters })
  }
  expect(machine.placement.sets?.map(({ name }) => name)).toEqual(['first', 'second'])
  expect(machine.query().length).toBeLessThan(defaultLimits.frameBytesMax / 4)
  const options = { dead: new Set<string>(), replicas: 3, movesMax: 4, movesPerHostMax: 4 }
  expect(nextSetMoves(machine.placement, kind, options)).toEqual([])
  join('new')
  const restored = new MapMachine(empty)
  await restored.restore(
    (async function* () {
      yield* machine.snapshot()
    })(),
  )
  const moves = nextSetMoves(restored.placement, kind, options)
  expect(moves.map(({ to }) => to.includes('new'))).toEqual([true, true, true, true])
  expect(new Set(moves.map(({ shard }) => setOf(restored.placement, shard))).size).toBe(2)
})
