// `mapHosts` can name hosts that the partitioner does not, and that the map therefore does not list.
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import type { Kv } from '../../src/index.ts'
import { StillHosts } from '../support/still-hosts.ts'
import { pass } from '../support/turns.ts'
import { ROOT } from '../support/users.ts'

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

test.each([false, true])(
  'two such hosts that have failed are replaced after their drain, with users %s',
  async (hasUsers) => {
    const members = ['a', 'b', 'c', 'd', 'e']
    const mapHosts = ['a', 'b', 'c', 'x', 'y']
    // The two never start.
    const still = new StillHosts(...members)
    const partitioner = hashRing({ members, shards: 1, replicas: 5 })
    const managed = { mapHosts, intervalMs: 200, balanceLeaders: false }
    const stores = new Map<string, Kv>()
    for (const id of members) stores.set(id, await still.store(id, { partitioner, managed }))
    const { admin } = stores.get('c') as Kv
    if (hasUsers) await still.run(admin.changeUsers(ROOT))
    for (const id of ['x', 'y']) await still.run(admin.drain(id))
    await pass(still.clock, 4_000, 25)
    for (const id of ['x', 'y']) await still.run(admin.leave(id))
    const { hosts, map } = await still.run(admin.placement())
    expect([Object.keys(hosts), map]).toEqual([members, { hosts: members }])
  },
)
