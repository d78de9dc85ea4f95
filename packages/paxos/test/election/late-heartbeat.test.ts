// A heartbeat that reaches a new voter after its configuration has ended. Its round number is invalid in the next one.
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { PaxosMessage } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import type { Group } from '../support/group.ts'
import { live, pass, statusOf } from '../support/group.ts'

const FIRST: readonly string[] = ['a', 'b', 'c']

/** Delivers the messages of some kinds between `d` and one other replica. */
function exchange(group: Group, peer: string, ...types: readonly PaxosMessage['type'][]): void {
  for (const type of types) {
    group.persist('d')
    for (const flight of group.matching({ where: (m) => m.type === type })) {
      const ends = [flight.from, flight.to]
      if (ends.includes('d') && ends.includes(peer)) group.deliver(flight)
    }
  }
}

/** A group in which `a` waits for the answer with which `d` can replace `c`. Since that answer it has decided three entries. */
function joined(): Group {
  const group: Group = new CoreCluster({
    consensus: paxos(),
    members: { voters: FIRST },
    limits: { messageBytesMax: 1 },
  })
  group.campaign('a')
  live(group, 800)
  group.join('d')
  group.changeMembership('a', { voters: ['a', 'b', 'd'] })
  exchange(group, 'a', 'heartbeat', 'pull', 'pulled')
  live(group, 100, FIRST)
  exchange(group, 'a', 'heartbeat', 'read')
  pass(group, FIRST)
  exchange(group, 'a', 'readReply')
  for (const n of [1, 2, 3]) group.propose('a', Uint8Array.of(n))
  live(group, 100, FIRST)
  return group
}

test('a response to a heartbeat of the previous configuration does not renew the lease', () => {
  const group = joined()
  const late = group.matching({ to: 'd', where: ({ type }) => type === 'heartbeat' }).at(-1)!
  exchange(group, 'a', 'heartbeatReply')
  pass(group, FIRST)
  // The third entry and the stop-sign arrive early. The second comes from `a` when `d` has asked another donor for it.
  exchange(group, 'a', 'prepare', 'pull', 'pulled', 'pull')
  for (const donor of ['b', 'c']) exchange(group, donor, 'pull', 'pulled')
  live(group, 500, FIRST)
  exchange(group, 'a', 'pulled')
  expect(statusOf(group, 'd').commitIndex).toBe(2)
  group.deliver(late)
  group.persist('d')
  expect(statusOf(group, 'd').membership.version).toBe(2)
  group.partition(['a'], ['b', 'd'])
  live(group, 800, ['b', 'd'])
  exchange(group, 'a', 'heartbeatReply')
  live(group, 500, ['b', 'd'])
  const write = group.propose(group.leader()!, Uint8Array.of(4))
  group.stabilize(['b', 'd'])
  expect(group.calls.get(write).state).toBe('done')
  const read = group.read('a', 'lease')
  expect(group.calls.get(read).state).not.toBe('done')
})
