// Replicas of the shard map have identical bytes, whichever snapshot they started from.
import { expect, test } from 'vitest'
import { MapMachine, encodeChange, hostTable } from '../../src/map/map-machine.ts'
import type { PlacementChange } from '../../src/protocol/map-changes.ts'

const kind = 'queues'
const settings = { z: 1, a: 2 }
const changes: readonly PlacementChange[] = [
  { type: 'set-register', kind, isService: false, host: 'a', disk: 'a1' },
  // Sets `sets` to `undefined`, before `replicationFactor` exists.
  { type: 'host', id: 'b', state: 'active' },
  { type: 'replicas', replicas: 2 },
  { type: 'set-create', set: { kind, name: 'jobs', settings, group: 'q{shard}' }, voters: [['a']] },
  { type: 'set-update', set: 4, settings: undefined },
  { type: 'set-update', set: 4, settings },
]
const log = changes.map((change, at) => ({ index: at + 1, payload: encodeChange(change) }))

function machineAt(index: number): MapMachine {
  const machine = new MapMachine({
    version: 1,
    shards: [],
    hosts: hostTable([['a', 'active']]),
    paused: false,
  })
  machine.apply(log.slice(0, index))
  return machine
}

const serialised = (machine: MapMachine): string =>
  Buffer.concat([...machine.snapshot(), machine.query()]).toString()

test('a replica restored at any index has the same snapshot as one that applied the whole log', async () => {
  const expected = serialised(machineAt(log.length))
  expect(expected).toContain('"replicationFactor":2')
  expect(expected).toContain('"settings":{"z":1,"a":2}')
  for (const { index } of log) {
    const restored = machineAt(0)
    await restored.restore(ReadableStream.from(machineAt(index).snapshot()))
    restored.apply(log.slice(index))
    expect(serialised(restored), `restored at ${index}`).toBe(expected)
  }
})
