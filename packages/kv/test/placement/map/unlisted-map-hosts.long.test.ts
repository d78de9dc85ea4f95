// `mapHosts` can name hosts that the partitioner does not, and that the map therefore does not list.
import { hashRing, rangeTable } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import type { HostedKv } from '../../../src/index.ts'
import { ROOT } from '../../support/users.ts'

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
  const stores = new Map<string, HostedKv>()
  for (const id of ids) stores.set(id, await still.store(id, { partitioner, managed }))
  const { admin } = stores.get('c') as HostedKv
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
    const still = new StillHosts(...members, 'x', 'y')
    const partitioner = hashRing({ members, shards: 1, replicas: 5 })
    const managed = { mapHosts, intervalMs: 200, balanceLeaders: false }
    const stores = new Map<string, HostedKv>()
    for (const id of [...members, 'x', 'y'])
      stores.set(id, await still.store(id, { partitioner, managed }))
    const { admin } = stores.get('c') as HostedKv
    await still.run(admin.pause())
    if (hasUsers) await still.run(admin.changeUsers(ROOT))
    for (const id of ['x', 'y']) still.network.cut(id)
    for (const id of ['x', 'y']) await still.run(admin.drain(id))
    await still.run(admin.resume())
    await pass(still.clock, 4_000, 25)
    for (const id of ['x', 'y']) await still.run(admin.leave(id))
    const { hosts, map } = await still.run(admin.placement())
    expect([Object.keys(hosts), map]).toEqual([members, { hosts: members }])
  },
)

interface Started {
  readonly still: StillHosts
  readonly admin: HostedKv['admin']
  readonly stores: ReadonlyMap<string, HostedKv>
}

/** Creates a store with paused moves, and cuts off the hosts that are `down`; each letter is a host. */
async function started(
  named: string,
  first: string,
  down: string,
  intervalMs: number,
  roundTripMs = 0,
): Promise<Started> {
  const members = named.split('')
  const mapHosts = first.split('')
  const ids = [...new Set([...members, ...mapHosts])]
  const still = new StillHosts(...ids)
  still.roundTripMs = roundTripMs
  const partitioner = hashRing({ members, shards: 1, replicas: 3 })
  const managed = { mapHosts, intervalMs, balanceLeaders: false }
  const stores = new Map<string, HostedKv>()
  for (const id of ids) stores.set(id, await still.store(id, { partitioner, managed }))
  const { admin } = stores.get('a') as HostedKv
  await still.run(admin.pause())
  for (const id of down) still.network.cut(id)
  return { still, admin, stores }
}

test.each([
  ['count among the hosts that are reached', 'abc', 'apqxy', 'xy', 'abcpq'],
  ['leave the successors to them', 'abcd', 'abxyz', 'yz', 'abcdx'],
])('such hosts that run beside failed ones %s', async (_, members, first, down, expected) => {
  const { still, admin } = await started(members, first, down, 1_000)
  for (const id of down) await still.run(admin.drain(id))
  await pass(still.clock, 1_000, 25)
  await still.run(admin.resume())
  await pass(still.clock, 12_000, 25)
  expect((await still.run(admin.placement())).map).toEqual({ hosts: expected.split('') })
})

test('the map moves off a single such host', async () => {
  const { still, admin } = await started('abc', 'abx', '', 200)
  await still.run(admin.resume())
  await pass(still.clock, 3_000, 25)
  const { hosts, map } = await still.run(admin.placement())
  expect([Object.keys(hosts), map?.hosts]).toEqual(['abc'.split(''), 'abc'.split('')])
})

test('such a host that gives no promise to check its clients is replaced', async () => {
  const { still, admin, stores } = await started('abcde', 'abcxy', '', 200)
  const x = stores.get('x') as HostedKv
  await still.run(admin.changeUsers(ROOT))
  still.network.cut('y')
  await still.run(admin.drain('y'))
  // It is reached, but does not run the store.
  await still.run(x.close())
  await still.run(admin.resume())
  await pass(still.clock, 5_000, 25)
  expect((await still.run(admin.placement())).map).toEqual({ hosts: 'abcde'.split('') })
})

test('the cordon of such a host by the leader does not undo its drain', async () => {
  const { still, admin } = await started('abcd', 'abcxy', '', 10, 40)
  await pass(still.clock, 1_000, 10)
  await still.run(Promise.all([admin.resume(), admin.drain('x')]))
  await pass(still.clock, 1_000, 10)
  expect((await still.run(admin.placement())).hosts['x']).toBe('draining')
})

test('such a host that has failed is replaced before another that has to leave', async () => {
  const { still, admin } = await started('abcd', 'abz', 'z', 200)
  await still.run(admin.drain('b'))
  await still.run(admin.resume())
  await pass(still.clock, 5_000, 25)
  expect((await still.run(admin.placement())).map).toEqual({ hosts: ['a', 'c', 'd'] })
})

test('such a host that has run and failed does not keep a split from being abandoned', async () => {
  const members = ['a', 'b']
  const still = new StillHosts(...members, 'x')
  const partitioner = rangeTable({ members, splits: [], replicas: 2 })
  const managed = { mapHosts: [...members, 'x'], intervalMs: 200, replaceAfterMs: 1_000 }
  const { admin } = await still.store('a', { partitioner, managed })
  for (const id of 'bx') await still.store(id, { partitioner, managed })
  await pass(still.clock, 1_000, 25)
  still.network.cut('x')
  for (const host of still.hosts.values()) {
    host.createReplica = () => Promise.reject(new Error('the disk is full'))
  }
  await still.run(admin.split('t'))
  await pass(still.clock, 20_000, 25)
  expect((await still.run(admin.placement())).shards[1]?.voters).toEqual([])
})

test.each([
  { isCut: false, behind: [] },
  { isCut: true, behind: ['x'] },
])('such a host has a change of users, or is reported as behind (cut: $isCut)', async (each) => {
  const still = new StillHosts('a', 'b', 'x')
  still.roundTripMs = 20
  const partitioner = hashRing({ members: ['a', 'b'], shards: 1, replicas: 2 })
  const managed = { mapHosts: ['a', 'b', 'x'], intervalMs: 200 }
  const { admin } = await still.store('a', { partitioner, managed })
  await still.store('b', { partitioner, managed })
  const { access } = await still.store('x', { partitioner, managed })
  await pass(still.clock, 1_000, 10)
  for (const user of [ROOT, { ...ROOT, name: 'eve' }]) await still.run(admin.changeUsers(user))
  await pass(still.clock, 1_000, 10)
  if (each.isCut) still.network.cut('x')
  const { behind } = await still.run(admin.changeUsers({ type: 'remove', name: 'eve' }))
  const refusal = access.refusal({ user: 'eve', credential: 'p1', address: '' }, 'get', [])
  expect({ isCut: refusal === undefined, behind }).toEqual(each)
})
