// Slow or full disks. The number of entries that wait to be written is limited, and a stalled leader does
// not stop the group.
import type { Limits, NodeId } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { paxos } from '../../src/index.ts'
import type { Group } from '../support/group.ts'
import { live, loseAll, pass, statusOf } from '../support/group.ts'

const ENTRIES = 100
const ENTRY_BYTES = 1_000
// Two windows, the bytes in flight twice, and a message of each donor.
const WAITING_MAX = 12

/** A group that `a` leads, with one entry in each message, and two in a window or in flight. */
function started(limits: Partial<Limits> = {}): Group {
  const group: Group = new CoreCluster({
    consensus: paxos(),
    members: { voters: ['a', 'b', 'c'] },
    limits: {
      messageBytesMax: ENTRY_BYTES,
      inflightBytesMax: 2 * ENTRY_BYTES,
      logWindowBytesMax: 2 * ENTRY_BYTES,
      ...limits,
    },
  })
  group.campaign('a')
  live(group, 200)
  return group
}

/** Has entries decided, one in each heartbeat interval, while the disk of `c` stands still. */
function write(group: Group): void {
  for (let n = 0; n < ENTRIES; n++) {
    group.propose('a', new Uint8Array(ENTRY_BYTES).fill(n))
    group.advance(100)
    pass(group, group.ids, { disks: ['a', 'b'] })
  }
}

function waiting(group: Group, id: NodeId): number {
  return statusOf(group, id).lastIndex - group.replica(id).durable.entries.length
}

/** Watches the writes from now on. The result tells the most entries that one has appended. */
function watchLongestWrite(group: Group): () => number {
  let longest = 0
  group.watch = (event) => {
    if (event.type === 'persisted') longest = Math.max(longest, event.batch.append?.length ?? 0)
  }
  return () => longest
}

test('a voter fetches entries from a follower no faster than its own disk writes', () => {
  const group = started()
  group.partition(['a', 'b'], ['b', 'c'])
  // The leader stays although b has the better connections.
  group.replica('b').running.avoidLeading?.(true)
  write(group)
  expect(waiting(group, 'c')).toBeLessThanOrEqual(WAITING_MAX)
  group.persist('c')
  expect(
    group.matching({ from: 'c', where: ({ type }) => type === 'pull' }).length,
  ).toBeLessThanOrEqual(2)
  live(group, 1_000)
  expect(group.replica('c').appliedIndex).toBe(ENTRIES)
})

test("a new leader repairs a follower's log no faster than the follower's disk writes", () => {
  const group = started()
  group.partition(['a', 'b'], ['c'])
  write(group)
  group.transfer('a', 'b')
  live(group, 200)
  group.heal()
  group.step('b', { type: 'peerReachable', peer: 'c' })
  pass(group, group.ids, { held: ['accept'] })
  pass(group, group.ids, { disks: ['a', 'b'] })
  expect(waiting(group, 'c')).toBeGreaterThan(0)
  expect(waiting(group, 'c')).toBeLessThanOrEqual(WAITING_MAX)
  group.stabilize()
  expect(group.replica('c').appliedIndex).toBe(ENTRIES)
})

test('a follower with undecided entries is repaired by disk writes of at most one message each', () => {
  const group = started()
  group.propose('a', Uint8Array.of(1))
  group.stabilize()
  group.crash('c')
  write(group)
  group.transfer('a', 'b')
  live(group, 200)
  // A storage limits the size of a write, and a refused write stops the replica.
  const longest = watchLongestWrite(group)
  group.restart('c')
  expect(statusOf(group, 'c')).toMatchObject({ lastIndex: 1, commitIndex: 0 })
  live(group, 1_500)
  expect(group.replica('c').appliedIndex).toBe(1 + ENTRIES)
  expect(longest()).toBe(1)
})

test.each([
  ['the former leader is elected again', 'a'],
  ['a lagging voter is elected', 'c'],
])('a restart after fast writes causes no oversized disk write if %s', (_what, id) => {
  const group = started()
  group.crash('c')
  // No time passes, so none makes `a` store its decided index.
  for (let n = 0; n < ENTRIES; n++) {
    group.propose('a', new Uint8Array(ENTRY_BYTES).fill(n))
    group.stabilize()
  }
  group.crash('a')
  group.crash('b')
  const longest = watchLongestWrite(group)
  group.restart('a')
  group.restart('c')
  live(group, 1_000)
  expect(group.campaign(id)).toBe(true)
  live(group, 1_500)
  expect(group.replica('c').appliedIndex).toBe(ENTRIES)
  expect(longest()).toBeLessThanOrEqual(WAITING_MAX)
})

test.each([2, ENTRIES])(
  'undecided entries do not accumulate over repeated elections, with %i entries in memory',
  (inMemory) => {
    const undecidedMax = 8
    const group = started({
      uncommittedBytesMax: undecidedMax * ENTRY_BYTES,
      logWindowBytesMax: inMemory * ENTRY_BYTES,
    })
    // Each time `a` is elected, and cut off before its entries arrive.
    for (let round = 0; round < 5; round++) {
      for (let n = 0; n < undecidedMax; n++) group.propose('a', new Uint8Array(ENTRY_BYTES))
      for (let beat = 0; beat < 30; beat++) {
        group.persist('a')
        group.advance(100)
        loseAll(group)
      }
      expect(statusOf(group, 'a').role).toBe('follower')
      group.wake('a')
      pass(group, group.ids, { held: ['accept'] })
      expect(statusOf(group, 'a').role).toBe('leader')
    }
    const longest = watchLongestWrite(group)
    live(group, 500)
    expect(longest()).toBe(undecidedMax)
    group.propose('a', new Uint8Array(ENTRY_BYTES))
    live(group, 200)
    expect(group.replica('c').appliedIndex).toBe(undecidedMax + 1)
  },
)

test('a proposer fetches an adopted log no faster than its own disk writes', () => {
  const group = started()
  group.partition(['a', 'b'], ['c'])
  write(group)
  group.crash('a')
  group.advance(2_000)
  group.heal()
  for (let round = 0; round < 2; round++) {
    group.wake('c')
    pass(group, ['b', 'c'], { held: ['promise', 'pulled'] })
  }
  expect(statusOf(group, 'c').role).toBe('candidate')
  pass(group, ['b', 'c'], { disks: ['b'] })
  expect(waiting(group, 'c')).toBeLessThanOrEqual(WAITING_MAX)
  group.stabilize(['b', 'c'])
  expect(group.leader()).toBe('c')
})

test("followers still decide an entry if the leader's disk stalls and a promise is lost", () => {
  const group: Group = new CoreCluster({ consensus: paxos(), members: { voters: ['a', 'b', 'c'] } })
  group.partition(['a', 'b'], ['c'])
  group.campaign('a')
  live(group, 200)
  // From here on the disk of a completes no write.
  const disks = ['b', 'c']
  group.propose('a', Uint8Array.of(1))
  group.heal()
  group.advance(100)
  pass(group, group.ids, { disks, held: ['promise'] })
  expect(group.matching({ from: 'c', where: ({ type }) => type === 'promise' })).toHaveLength(1)
  loseAll(group)
  for (let beat = 0; beat < 70; beat++) {
    group.advance(100)
    pass(group, group.ids, { disks })
  }
  expect(disks.map((id) => group.replica(id).appliedIndex)).toEqual([1, 1])
  expect(disks).toContain(group.leader())
})

test('a leader whose disk stalls still sends a missed stop-sign to a follower', () => {
  const group: Group = new CoreCluster({ consensus: paxos(), members: { voters: ['a', 'b', 'c'] } })
  group.campaign('a')
  live(group, 200)
  group.partition(['a', 'b'], ['c'])
  group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['d'] })
  live(group, 500)
  expect(statusOf(group, 'a')).toMatchObject({ role: 'leader', membership: { version: 2 } })
  // From here on the disk of a completes no write.
  group.propose('a', Uint8Array.of(1))
  loseAll(group)
  group.heal()
  group.advance(100)
  pass(group, group.ids, { disks: ['b', 'c'] })
  expect(statusOf(group, 'c').membership.version).toBe(2)
})

test('a leadership transfer succeeds even if a peer requests entries from the target during phase 1', () => {
  const group: Group = new CoreCluster({ consensus: paxos(), members: { voters: ['a', 'b', 'c'] } })
  group.campaign('a')
  live(group, 300)
  group.propose('a', Uint8Array.of(1))
  pass(group, ['a', 'b'])
  group.transfer('a', 'b')
  pass(group, ['a', 'b'], { disks: [] })
  group.crash('a')
  loseAll(group)
  // A late request arrives while b writes its own promise.
  const message = { type: 'pull', config: 1, ballot: 0, first: 1, last: 0 } as const
  group.step('b', { type: 'receive', from: 'c', message })
  pass(group, ['b', 'c'])
  expect(group.leader()).toBe('b')
})
