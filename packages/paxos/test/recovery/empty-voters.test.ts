// Membership changes that need a voter that returns with an empty disk. The stop-sign waits until the leader has told
// that voter from which configuration it may vote, since the next configuration could otherwise elect no leader.
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { paxos } from '../../src/index.ts'
import { a1, leader } from '../support/recorded.ts'
import { accepted, promise } from '../edges/edge-bench.ts'
import type { Group } from '../support/group.ts'
import { live } from '../support/group.ts'

test('a membership change blocked by a crashed voter completes when the voter returns with an empty disk', () => {
  const group: Group = new CoreCluster({
    consensus: paxos(),
    members: { voters: ['a', 'b', 'c', 'd', 'e'] },
  })
  group.campaign('a')
  live(group, 200)
  group.crash('d')
  group.crash('c')
  group.loseDisk('c')
  live(group, 1_100)
  const call = group.changeMembership('a', { voters: ['a', 'b', 'c', 'd'] })
  group.restart('c')
  live(group, 1_000)
  expect(group.calls.get(call)).toMatchObject({ state: 'done' })
  expect(group.leader()).toBeDefined()
})

test.each([
  ['a promise', promise(a1, { blank: true })],
  ['an acceptance', { ...accepted(a1, 0), blank: true }],
])(
  '%s from a voter with an empty disk delays a membership change until the voter catches up',
  (_, answer) => {
    // The second time, the leader knows it as a voter that has lost its disk before.
    for (const again of [false, true]) {
      const r = leader({ paxos: { promoteLagEntries: 0 } })
      r.commit([1])
      r.confirm('c', { blank: again, decided: 0 })
      if (again) r.now += 1_000
      r.from('c', answer)
      r.change({ voters: ['c'] })
      expect(r.status.lastIndex).toBe(1)
      r.confirm('c', { blank: true })
      expect(r.status.lastIndex).toBe(2)
    }
  },
)

test('a membership change does not count a voter as reachable because of an old promise', () => {
  const group: Group = new CoreCluster({
    consensus: paxos(),
    members: { voters: ['a', 'b', 'c', 'd', 'e'] },
    limits: { messageBytesMax: 4 },
  })
  group.campaign('e')
  live(group, 50)
  group.crash('a')
  for (let n = 0; n < 12; n++) group.propose('e', new Uint8Array(4))
  group.stabilize()
  group.crash('d')
  group.crash('e')
  group.restart('a')
  group.restart('e')
  // Each message takes 100 ms, only a campaigns, and it fetches one entry per round trip.
  let lostAt = Number.POSITIVE_INFINITY
  while (group.leader() !== 'a' && group.now < 10_000) {
    group.advance(100)
    const flights = group.matching()
    for (const flight of flights) {
      if (flight.message.type === 'ask' && flight.from !== 'a') group.drop(flight)
      else group.deliver(flight)
    }
    for (const id of group.ids) if (group.replica(id).up) group.persist(id)
    if (flights.some(({ from, message }) => from === 'c' && message.type === 'promise')) {
      group.loseDisk('c')
      lostAt = Math.min(lostAt, group.now)
    }
  }
  expect(group.now - lostAt).toBeGreaterThan(1_000)
  const call = group.changeMembership('a', { voters: ['a', 'b', 'c', 'd'] })
  group.stabilize()
  group.restart('c')
  live(group, 1_000)
  expect(group.leader()).toBeDefined()
  expect(group.calls.get(call)).toMatchObject({ state: 'done' })
})
