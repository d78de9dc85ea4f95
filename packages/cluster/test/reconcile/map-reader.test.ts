// A host reads only the sets that it lacks, and always gets the leader's map.
import { mapOf, voters } from '@quorate/test-support/cluster/follower'
import { expect, test } from 'vitest'
import { MapMachine } from '../../src/map/map-machine.ts'
import type { PlacedSet } from '../../src/protocol/shard-map.ts'
import { MapReader, briefAnswer } from '../../src/reconcile/map-reader.ts'

const setOf = (id: number): PlacedSet => ({
  id,
  kind: 'topics',
  name: `t${id}`,
  group: `t${id}-{shard}`,
  shards: [{ epoch: 1, voters }],
})
const setsOf = (length: number): PlacedSet[] => Array.from({ length }, (_, at) => setOf(1_000 + at))

async function bytesRead(known: PlacedSet[], sets: PlacedSet[], isOld = false): Promise<number> {
  const machine = new MapMachine({ ...mapOf(1), sets })
  let bytes = 0
  const reader = new MapReader(async (request) => {
    const isBrief = request.op === 'placement' && request.isBrief === true
    const answer = isBrief
      ? briefAnswer(machine, isOld ? undefined : request.known)
      : machine.query()
    bytes += answer.length
    return answer
  })
  expect(await reader.read({}, known)).toEqual(machine.placement)
  return bytes
}

test('reading the 1,200th set takes as many bytes as reading the 100th', async () => {
  expect(await bytesRead(setsOf(1_199), setsOf(1_200))).toBe(
    await bytesRead(setsOf(99), setsOf(100)),
  )
})

test.each([
  [
    'a set has changed within one version',
    setsOf(9).with(0, { ...setOf(1_000), settings: 1 }),
    false,
  ],
  ['a set was removed', setsOf(8), false],
  ['a set was replaced', setsOf(10).slice(1), false],
  ['too many sets were added', setsOf(1_200), false],
  ['the leader runs an earlier release', setsOf(10), true],
])('reads the whole map if %s', async (_, sets, isOld) => {
  expect(await bytesRead(setsOf(9), sets, isOld)).toBeGreaterThan(JSON.stringify(sets).length)
})
