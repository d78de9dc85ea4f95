// A snapshot whose donor is lost during the fetch: the driver tries that host for a long time.
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { paxos } from '../src/index.ts'
import type { Group } from './group.ts'
import { live, pass } from './group.ts'

/** Lets time pass while no fetch ends. */
function liveFetching(group: Group, ms: number): void {
  for (let passed = 0; passed < ms; passed += 50) {
    group.advance(50)
    pass(group, group.ids)
  }
}

function donorOf(group: Group): string | undefined {
  return group.replica('c').wish?.from[0]
}

/** `c` has missed a stop-sign, and fetches the snapshot of `a`. That of `b` is another, and has the same ballot. */
function fetching(): Group {
  const voters = ['a', 'b', 'c']
  const group: Group = new CoreCluster({ consensus: paxos(), members: { voters } })
  group.campaign('a')
  live(group, 200)
  group.partition(['a', 'b'], ['c'])
  group.propose('a', Uint8Array.of(1))
  group.changeMembership('a', { voters, learners: ['l'] })
  live(group, 1_000)
  group.snapshot('a')
  group.propose('a', Uint8Array.of(2))
  live(group, 100)
  group.snapshot('b')
  group.heal()
  liveFetching(group, 300)
  expect(donorOf(group)).toBe('a')
  return group
}

test('a voter of an earlier membership replaces the fetch from a dead donor', () => {
  const group = fetching()
  group.crash('a')
  for (let n = 0; n < 11; n++) {
    group.step('c', { type: 'peerUnreachable', peer: 'a' })
    liveFetching(group, 1_000)
  }
  expect(donorOf(group)).toBe('b')
  live(group, 2_000)
  expect(group.leader()).toBeDefined()
})

test('a fetch goes on if its donor sends messages after it was reported as unreachable', () => {
  const group = fetching()
  group.step('c', { type: 'peerUnreachable', peer: 'a' })
  liveFetching(group, 500)
  group.cut('a', 'c')
  liveFetching(group, 15_000)
  expect(donorOf(group)).toBe('a')
})

test('a fetch goes on after an outage, although another member is connected first', () => {
  const group = fetching()
  group.partition(['a', 'b'], ['c'])
  for (const peer of ['a', 'b']) group.step('c', { type: 'peerUnreachable', peer })
  liveFetching(group, 15_000)
  group.heal()
  group.cut('a', 'c')
  group.step('c', { type: 'peerReachable', peer: 'b' })
  liveFetching(group, 9_000)
  group.step('c', { type: 'peerReachable', peer: 'a' })
  liveFetching(group, 15_000)
  expect(donorOf(group)).toBe('a')
})
