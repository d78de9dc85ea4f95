// A leader whose disk stalls while the other voters need entries or a snapshot from that disk.
import type { NodeId } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { PaxosOptions } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import type { Group } from '../support/group.ts'
import { live, loseAll, pass } from '../support/group.ts'

/** A group that a leads, with at most one long entry in memory. */
function started(options: PaxosOptions = {}, voters = ['a', 'b', 'c']): Group {
  const group: Group = new CoreCluster({
    consensus: paxos(options),
    members: { voters },
    limits: { logWindowBytesMax: 256 },
  })
  group.campaign('a')
  live(group, 200)
  return group
}

/** Has entries decided that a voter misses. */
function writeWithout(group: Group, id: NodeId): void {
  const others = group.ids.filter((each) => each !== id)
  for (let n = 0; n < 10; n++) group.propose('a', new Uint8Array(100))
  group.stabilize(others)
  loseAll(group)
}

/** Lets time pass while the disk of a completes no write and answers no read. */
function stall(group: Group, ms: number): void {
  group.delay('a', { reads: true })
  group.propose('a', Uint8Array.of(1))
  for (let passed = 0; passed < ms; passed += 50) {
    group.advance(50)
    const up = group.ids.filter((id) => group.replica(id).up)
    pass(group, up, { disks: up.filter((id) => id !== 'a') })
    if (group.leader() !== 'a' && up.includes('c') && group.replica('c').wish)
      group.fetchSnapshot('c', 'b')
  }
}

function expectWrite(group: Group): void {
  stall(group, 12_000)
  const call = group.propose(group.leader() as NodeId, Uint8Array.of(2))
  stall(group, 1_000)
  expect(group.calls.get(call).state).toBe('done')
}

test('a leader with a stalled disk is replaced if a follower needs entries from that disk', () => {
  const group = started()
  writeWithout(group, 'c')
  expectWrite(group)
})

test('a leader with a stalled disk is replaced if a follower needs a snapshot', () => {
  const group = started()
  writeWithout(group, 'c')
  group.snapshot('a')
  group.snapshot('b')
  group.stabilize(['a', 'b'])
  expectWrite(group)
})

/** The voter c has missed the stop-sign that made it one. */
function withMissedStopSign(): Group {
  // Without hibernation a learner asks no other member for a leader.
  const group = started({ hibernateAfterMs: 0 })
  group.changeMembership('a', { voters: ['a', 'b'], learners: ['c'] })
  live(group, 2_000)
  group.partition(['a', 'b'], ['c'])
  group.changeMembership('a', { voters: ['a', 'b', 'c'] })
  live(group, 500)
  writeWithout(group, 'c')
  group.heal()
  return group
}

test('a leader with a stalled disk is replaced if a follower has missed a stop-sign', () => {
  expectWrite(withMissedStopSign())
})

test('a leader with a stalled disk keeps leading if its only lagging follower has crashed', () => {
  const group = withMissedStopSign()
  stall(group, 2_000)
  group.crash('c')
  group.step('a', { type: 'peerUnreachable', peer: 'c' })
  stall(group, 12_000)
  expect(group.leader()).toBe('a')
})

/** Both followers lack entries that only the disk of a has. */
function leaveBothBehind(group: Group): void {
  for (let n = 0; n < 10; n++) group.propose('a', new Uint8Array(100))
  group.persist('a')
  loseAll(group)
}

test('a leader with a stalled disk is replaced if both followers need entries from that disk', () => {
  const group = started()
  leaveBothBehind(group)
  expectWrite(group)
})

test('a leader with a stalled disk keeps leading if the other voters form no prepare quorum', () => {
  const group = started({ quorums: { prepare: 3, accept: 2 } })
  leaveBothBehind(group)
  stall(group, 15_000)
  expect(group.leader()).toBe('a')
})

/** The leaders in 20 s of writes, while some disks write but answer no read of the entries to apply. */
function leadersWithUnread(group: Group, unread: readonly NodeId[]): NodeId[] {
  for (const id of unread) group.delay(id, { reads: true })
  for (let n = 0; n < 10; n++) group.propose('a', new Uint8Array(100))
  group.persist('a')
  pass(group, group.ids, { disks: [] })
  const leaders: NodeId[] = []
  for (let passed = 0; passed < 20_000; passed += 50) {
    group.advance(50)
    pass(group, group.ids)
    const leader = group.leader()
    if (leader === undefined) continue
    if (leader !== leaders.at(-1)) leaders.push(leader)
    group.propose(leader, Uint8Array.of(1))
  }
  return leaders
}

test('a leader whose disk reads stall transfers leadership to a voter with a working disk', () => {
  const group = started({}, ['a', 'b', 'c', 'd', 'e'])
  expect(leadersWithUnread(group, ['a', 'b'])).toEqual(['a', 'c'])
})

test('the voter with the highest priority regains leadership only after its disk reads stop stalling', () => {
  const group: Group = new CoreCluster({
    consensus: {
      ...paxos(),
      create: (init) => paxos({ priority: init.id === 'a' ? 2 : 1 }).create(init),
    },
    members: { voters: ['a', 'b', 'c'] },
    limits: { logWindowBytesMax: 256 },
  })
  group.campaign('a')
  live(group, 200)
  expect(leadersWithUnread(group, ['a'])).toEqual(['a', 'b'])
  group.delay('a', {})
  live(group, 2_000)
  expect(group.leader()).toBe('a')
})

test('an election succeeds even if the acceptor with the longest log cannot read its disk', () => {
  const group = started({}, ['a', 'b', 'c', 'd', 'e'])
  group.delay('b', { reads: true })
  for (let n = 0; n < 10; n++) group.propose('a', new Uint8Array(100))
  pass(group, ['a', 'b'])
  loseAll(group)
  group.crash('a')
  group.replica('b').running.avoidLeading?.(true)
  // Its promise is the first that arrives.
  for (let passed = 0; passed < 6_000; passed += 10) {
    group.advance(10)
    pass(group, ['b', 'c', 'd', 'e'])
  }
  expect(['c', 'd', 'e']).toContain(group.leader())
})

test('a leader with stalled disk reads is replaced if its followers need entries and a snapshot', () => {
  const group = started()
  writeWithout(group, 'c')
  group.snapshot('a')
  group.stabilize(['a', 'b'])
  leaveBothBehind(group)
  group.delay('a', { reads: true })
  for (let passed = 0; passed < 12_000; passed += 50) {
    group.advance(50)
    pass(group, group.ids)
  }
  expect(['b', 'c']).toContain(group.leader())
})

test('a leader whose disk reads stall is replaced even if the preferred successor lags behind', () => {
  const group: Group = new CoreCluster({
    consensus: {
      ...paxos(),
      create: (init) => paxos({ priority: init.id === 'b' ? 0 : 1 }).create(init),
    },
    members: { voters: ['a', 'b', 'c'] },
    limits: { logWindowBytesMax: 256 },
  })
  group.campaign('a')
  live(group, 200)
  writeWithout(group, 'c')
  expect(leadersWithUnread(group, ['a'])).toEqual(['a', 'c'])
})

test('a leader with stalled disk reads is replaced even if each follower is draining or lagging', () => {
  const group = withMissedStopSign()
  group.replica('b').running.avoidLeading?.(true)
  expect(leadersWithUnread(group, ['a']).at(-1)).toMatch(/[bc]/)
})

test('a leader that stepped down because its disk stalled makes no promise to a candidate', () => {
  const group = started()
  const epochs = new Set([group.replica('a').running.status().epoch])
  leaveBothBehind(group)
  group.delay('a', { reads: true })
  for (let passed = 0; passed < 9_000; passed += 50) {
    group.advance(50)
    pass(group, group.ids)
    if (group.leader() === undefined) epochs.add(group.replica('a').running.status().epoch)
  }
  expect(['b', 'c']).toContain(group.leader())
  expect(epochs.size).toBe(1)
})
