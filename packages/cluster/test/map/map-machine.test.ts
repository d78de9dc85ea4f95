// The state machine of the shard map: versions, idempotency keys and snapshots.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import { mapWith } from '@quorate/test-support/cluster/maps'
import { expect, test } from 'vitest'
import { MapMachine, decodeShardMap, encodeChange } from '../../src/map/map-machine.ts'
import { decodeChangeResult } from '../../src/protocol/map-changes.ts'
import type { PlacementChange, ShardMapResult } from '../../src/protocol/map-changes.ts'

let index = 0

function apply(machine: MapMachine, command: PlacementChange, operation?: string): ShardMapResult {
  const [result] = machine.apply([{ index: ++index, payload: encodeChange(command, operation) }])
  return decodeChangeResult(result as Uint8Array)
}

test('each change increments the version, and a shard records all of its former voters', () => {
  const machine = new MapMachine(mapWith({ left: ['e'] }))
  const to = ['d', 'b', 'a', 'd']
  const results = [apply(machine, { type: 'plan', shard: 0, epoch: 1, to, reason: '' })]
  results.push(apply(machine, { type: 'complete', shard: 0, move: index }))
  results.push(apply(machine, { type: 'host', id: 'f', state: 'active' }))
  results.push(apply(machine, { type: 'map-plan', to, reason: '' }))
  expect(results).toEqual([2, 3, 4, 5].map((version) => ({ ok: true, version })))
  expect(machine.placement.shards).toEqual([
    { epoch: 2, voters: ['a', 'b', 'd'], firstVoters: ['a', 'b', 'c'], left: ['c', 'e'] },
  ])
})

test('the last 128 idempotency keys survive a snapshot, and queries omit them', async () => {
  const machine = new MapMachine(mapWith({}))
  const results = Array.from({ length: 129 }, (_, n) =>
    apply(machine, { type: 'pause', paused: n % 2 === 0 }, `o${n}`),
  )
  const copy = new MapMachine(mapWith({}))
  const chunks = [...machine.snapshot()]
  await copy.restore(
    (async function* () {
      yield* chunks
    })(),
  )
  for (const replica of [machine, copy]) {
    expect(replica.outcome('o0')).toBeUndefined()
    expect(replica.outcome('o1')).toEqual(results[1])
    expect(apply(replica, { type: 'pause', paused: false }, 'o128')).toEqual(results[128])
    expect(replica.placement.paused).toBe(true)
    expect(decodeUtf8(replica.query(new Uint8Array(0)))).not.toContain('o128')
  }
})

test('a snapshot excludes entries that are applied before its chunks are read', async () => {
  const initial = mapWith({ voters: ['a'] })
  const later = [
    // Refused, because the host has not joined yet.
    { type: 'plan', shard: 0, epoch: 1, to: ['f'], reason: 'a test' } as const,
    { type: 'host', id: 'f', state: 'active' } as const,
  ].map((change, at) => ({ index: at + 1, payload: encodeChange(change) }))
  const [machine, restored] = [new MapMachine(initial), new MapMachine(initial)]
  const chunks = machine.snapshot()
  machine.apply(later)
  await restored.restore(
    (async function* () {
      yield* chunks
    })(),
  )
  restored.apply(later)
  expect(restored.placement).toEqual(machine.placement)
})

test.each(['', 'null', '7', '{}'])('decodeShardMap rejects %j as MALFORMED', (text) => {
  expect(() => decodeShardMap(encodeUtf8(text))).toThrow(
    expect.objectContaining({ code: 'MALFORMED' }),
  )
})
