// Groups whose prepare and accept quorums differ in size. A leader must stay while no successor can be elected,
// and a voter that could be elected but could not decide must not campaign.
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { paxos } from '../../src/index.ts'
import { mixed } from '../simulation/chaos.ts'
import type { Group } from '../support/group.ts'
import { live, pass, statusOf } from '../support/group.ts'

/** A group that `a` leads, in which four of five voters must promise. Voter `e` is down. */
function started(): Group {
  const group: Group = new CoreCluster({
    consensus: paxos({ quorums: { prepare: 4, accept: 2 } }),
    members: { voters: ['a', 'b', 'c', 'd', 'e'] },
    promises: { commitQuorum: () => 2 },
  })
  group.campaign('a')
  live(group, 200)
  group.crash('e')
  return group
}

test('a crashed voter can be replaced while another voter is recovering from a lost disk', () => {
  const group = started()
  group.crash('d')
  live(group, 1_000)
  group.loseDisk('c')
  group.restart('c')
  live(group, 1_500)
  group.join('f')
  const call = group.changeMembership('a', { voters: ['a', 'b', 'c', 'e', 'f'] })
  live(group, 2_000)
  expect(group.calls.get(call)).toMatchObject({ state: 'done' })
  expect(group.leader()).toBeDefined()
})

test('a draining leader starts no automatic transfer while fewer voters than a prepare quorum are running', () => {
  const group = started()
  group.crash('d')
  live(group, 1_000)
  group.replica('a').running.avoidLeading?.(true)
  for (let n = 0; n < 100; n++) {
    expect(group.rejection(group.propose('a', Uint8Array.of(n)))).toBeUndefined()
    live(group, 10)
  }
  expect(group.leader()).toBe('a')
  group.restart('d')
  live(group, 3_000)
  expect(statusOf(group, 'a').leader).toBe('b')
})

test('a draining leader keeps leading if an election would need a voter that has lost its disk', () => {
  const group = started()
  group.loseDisk('c')
  group.restart('c')
  // Without the answer to its read, it is not readmitted.
  for (let passed = 0; passed < 3_000; passed += 50) {
    if (passed === 1_500) group.replica('a').running.avoidLeading?.(true)
    group.advance(50)
    pass(group, ['a', 'b', 'c', 'd'], { held: ['readReply'] })
  }
  expect(group.leader()).toBe('a')
})

test('a leader transfers leadership to a voter that, unlike the leader, reaches a prepare quorum', () => {
  const group = started()
  group.cut('a', 'd')
  group.cut('d', 'a')
  live(group, 4_000)
  expect(statusOf(group, 'd').leader).toBe('b')
})

test('a leader whose disk stalls keeps leading while too few voters could elect a successor', () => {
  const group = started()
  group.crash('d')
  group.propose('a', Uint8Array.of(1))
  for (let passed = 0; passed < 7_000; passed += 50) {
    group.advance(50)
    pass(group, group.ids, { disks: ['b', 'c'] })
  }
  live(group, 3_000)
  expect(group.leader()).toBe('a')
})

test.each([
  ['an active', 1_000],
  ['a hibernating', 11_000],
])('a leadership transfer in %s group times out if no prepare quorum is running', (_, idleMs) => {
  const group = started()
  group.restart('e')
  live(group, idleMs)
  group.crash('d')
  group.crash('e')
  live(group, 1_000)
  const call = group.transfer('a', 'b')
  live(group, 3_000)
  expect(group.leader()).toBe('a')
  expect(group.rejection(call)).toBe('TIMEOUT')
  group.restart('d')
  group.restart('e')
  live(group, idleMs)
  group.transfer('a', 'b')
  live(group, 1_000)
  expect(group.leader()).toBe('b')
})

test('a leader keeps leading if no single voter reaches a prepare quorum, even if several voters together do', () => {
  const group: Group = new CoreCluster({
    consensus: paxos({ quorums: { prepare: 5, accept: 2 } }),
    members: { voters: ['a', 'b', 'c', 'd', 'e', 'f'] },
    promises: { commitQuorum: () => 2 },
  })
  group.campaign('a')
  live(group, 200)
  group.partition(['a', 'b', 'c'], ['b', 'd'], ['c', 'e'])
  live(group, 5_000)
  expect(group.leader()).toBe('a')
})

test('the only voter that is connected to an accept quorum is elected despite the lowest priority', () => {
  const group: Group = new CoreCluster({
    consensus: mixed({ quorums: { prepare: 2, accept: 3 } }, { a: { priority: 0 } }),
    members: { voters: ['a', 'b', 'c', 'd'] },
  })
  group.partition(['a', 'b'], ['a', 'c'], ['a', 'd'])
  for (let passed = 0; passed < 10_000 && group.leader() !== 'a'; passed += 10) live(group, 10)
  const call = group.propose('a', Uint8Array.of(1))
  group.stabilize()
  expect(group.calls.get(call)).toMatchObject({ state: 'done' })
})

test.each([
  ['majority quorums', undefined],
  ['a larger accept quorum', { prepare: 2, accept: 3 }],
])(
  'with %s, a voter that has lost its disk does not count in a pre-election poll',
  (_, quorums) => {
    const group: Group = new CoreCluster({
      consensus: paxos({ quorums }),
      members: { voters: ['a', 'b', 'c', 'd'] },
    })
    group.campaign('d')
    live(group, 200)
    group.replica('a').running.avoidLeading?.(true)
    group.partition(['a', 'b', 'c'], ['a', 'd'])
    group.loseDisk('c')
    group.restart('c')
    for (let passed = 0; passed < 15_000 && group.leader() !== 'a'; passed += 10) live(group, 10)
    const call = group.propose('a', Uint8Array.of(1))
    group.stabilize()
    expect(group.calls.get(call)).toMatchObject({ state: 'done' })
  },
)
