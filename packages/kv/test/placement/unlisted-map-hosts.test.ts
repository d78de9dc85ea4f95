// `mapHosts` can name hosts that the partitioner does not, and that the map therefore does not list.
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import type { Kv } from '../../src/index.ts'
import { StillHosts } from '../support/still-hosts.ts'
import { pass } from '../support/turns.ts'

test.each([
  ['a', 'axy', 3_000, 'bxy'],
  ['y', 'axy', 3_000, 'abx'],
  ['z', 'xyz', 0, 'axy'],
])('failed host %s of the map on %s is replaced', async (failed, first, cutAtMs, expected) => {
  const members = ['a', 'b', 'c', 'd']
  const mapHosts = first.split('')
  const ids = [...new Set([...members, ...mapHosts])]
  const still = new StillHosts(...ids)
  const partitioner = hashRing({ members, shards: 1, replicas: 4 })
  const managed = { mapHosts, intervalMs: 200, replaceAfterMs: 2_000, balanceLeaders: false }
  const stores = new Map<string, Kv>()
  for (const id of ids) stores.set(id, await still.store(id, { partitioner, managed }))
  const { admin } = stores.get('c') as Kv
  await pass(still.clock, cutAtMs, 25)
  still.network.cut(failed)
  await pass(still.clock, 8_000, 25)
  const { shards, map } = await still.run(admin.placement())
  expect(map).toEqual({ hosts: expected.split('') })
  expect(shards[0]?.voters).toEqual(members)
})
