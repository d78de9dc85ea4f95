// A caller whose route names only former hosts of a shard, while no map can correct it.
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import { redirectOf } from '../../src/routing/redirect.ts'
import { StillHosts } from '../support/still-hosts.ts'
import { pass } from '../support/turns.ts'

test('a host that has missed a move is served without the map', async () => {
  const still = new StillHosts('from', 'to', 'stale', 'map')
  const options = {
    consensus: raft(),
    partitioner: hashRing({ members: ['from'], shards: 1, replicas: 1 }),
    managed: { mapHosts: ['map'] },
  }
  const map = await still.store('map', options)
  await still.run(map.admin.cordon('map'))
  for (const id of ['from', 'to']) await still.store(id, options)
  const stale = await still.store('stale', options)
  for (const id of ['to', 'stale']) await still.run(map.admin.cordon(id))
  await still.run(stale.put('key', 'value'))
  still.network.cut('stale')
  await still.run(map.admin.move(0, 'from', 'to'))
  await pass(still.clock, 20_000, 100)
  const moved = { shards: [{ voters: ['to'] }], map: { hosts: ['map'] } }
  expect(await still.run(map.admin.placement())).toMatchObject(moved)
  await still.run(map.close())
  still.network.heal('stale')
  await pass(still.clock, 5_000, 100)
  expect((await still.run(stale.get('key')))?.text()).toBe('value')
})

test.each([
  ['another host names a member that it reaches', 'd', 'b'],
  ['a member names no other', 'c', undefined],
])('without a replica and a known leader, %s', (_, id, named) => {
  const route = { shard: 0, epoch: 2, leader: undefined, members: ['a', 'b', 'c'] }
  expect(redirectOf(route, { id, reachable: (host) => host !== 'a' })).toBe(named)
})
