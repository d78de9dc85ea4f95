// A leader that adopts a stop-sign: an earlier leader may have decided it, and the next configuration may have decided more.
import type { NodeId } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { paxos } from '../../src/index.ts'
import type { Group } from '../support/group.ts'
import { live, loseAll, pass, statusOf } from '../support/group.ts'

const LEARNERS: readonly NodeId[] = ['x', 'y']

/** A group whose leader `a` has promoted the learners. It has crashed, and only they know that the stop-sign is decided. */
function promoted(voters: readonly NodeId[]): Group {
  const group: Group = new CoreCluster({
    consensus: paxos(),
    members: { voters, learners: LEARNERS },
  })
  group.campaign('a')
  live(group, 200)
  group.changeMembership('a', { voters: ['a', ...LEARNERS] })
  pass(group, group.ids, { disks: group.ids.filter((id) => id !== 'a') })
  group.persist('a', 1)
  group.crash('a')
  for (const to of LEARNERS) for (const flight of group.matching({ to })) group.deliver(flight)
  loseAll(group)
  return group
}

test.each([
  ['one voter', ['a']],
  ['two voters', ['a', 'b']],
])(
  'a leader that adopts a stop-sign serves no read from the old configuration of %s',
  (_what, voters) => {
    const group = promoted(voters)
    group.partition(voters, LEARNERS)
    live(group, 2_000)
    const leader = group.leader()!
    group.propose(leader, Uint8Array.of(1))
    group.stabilize()
    expect(statusOf(group, leader).commitIndex).toBe(2)
    group.restart('a')
    const read = group.read('a')
    live(group, 3_000)
    expect(statusOf(group, 'a').membership.version).toBe(2)
    group.heal()
    live(group, 3_000)
    expect(group.calls.get(read)).toMatchObject({ state: 'done', index: 2 })
  },
)

test('a draining leader that cannot decide an adopted stop-sign transfers leadership to another voter', () => {
  const voters = ['a', 'b', 'c', 'd', 'e']
  const group: Group = new CoreCluster({ consensus: paxos(), members: { voters } })
  group.campaign('a')
  live(group, 200)
  for (const id of ['d', 'e']) group.crash(id)
  group.propose('a', Uint8Array.of(1))
  live(group, 200)
  for (const id of ['b', 'c']) group.snapshot(id)
  group.stabilize()
  group.changeMembership('a', { voters: ['a', 'b', 'c', 'd'] })
  pass(group, ['a', 'b', 'c'], { disks: ['b', 'c'] })
  group.crash('a')
  loseAll(group)
  // The majority needs d, which gets no snapshot.
  group.restart('d')
  const wait = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 50) {
      group.advance(50)
      pass(group, ['b', 'c', 'd'])
    }
  }
  wait(5_000)
  // Such a leader reports itself as a candidate.
  const first = statusOf(group, 'd').leader!
  expect(statusOf(group, first)).toMatchObject({ commitIndex: 1, lastIndex: 2 })
  group.replica(first).running.avoidLeading?.(true)
  wait(3_000)
  const next = first === 'b' ? 'c' : 'b'
  expect(statusOf(group, 'd').leader).toBe(next)
  group.fetchSnapshot('d', next)
  wait(3_000)
  expect(statusOf(group, 'd').membership.version).toBe(2)
})
