// Groups whose round-trip time is longer than a heartbeat interval and shorter than an election timeout.
import type { Limits, NodeId } from '@quorate/core'
import { defined } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import type { PaxosOptions } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import type { Group } from '../support/group.ts'
import { statusOf } from '../support/group.ts'
import { answerOf, beat, follower } from '../support/recorded.ts'

/** A new group, and a function that lets time pass while each message takes half a round trip. */
function distant(
  roundTripMs: number,
  options: PaxosOptions = {},
  limits: Partial<Limits> = {},
): [Group, (ms: number) => void] {
  const group: Group = new CoreCluster({
    consensus: paxos(options),
    members: { voters: ['a', 'b', 'c'] },
    limits,
    persistAtOnce: true,
  })
  const arrivals = new Map<number, number>()
  group.watch = (event) => {
    if (event.type === 'send') arrivals.set(event.message.id, group.now + roundTripMs / 2)
  }
  const live = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 10) {
      group.advance(10)
      for (const flight of group.matching()) {
        if ((arrivals.get(flight.id) ?? 0) <= group.now) group.deliver(flight)
      }
    }
  }
  return [group, live]
}

/** A function that lets time pass, while a leader is given `count` commands of one byte every 50 ms. */
function writer(
  group: Group,
  leader: NodeId,
  live: (ms: number) => void,
  count: number = 1,
): (ms: number) => void {
  return (ms) => {
    for (let passed = 0; passed < ms; passed += 50) {
      group.propose(leader, ...Array.from({ length: count }, () => Uint8Array.of(1)))
      live(50)
    }
  }
}

test.each([120, 400, 800])(
  'voters with a round trip of %i ms elect a leader, and a successor after it crashes',
  (ms) => {
    const [group, live] = distant(ms)
    for (const n of [1, 2]) {
      live(5_000)
      const leader = defined(group.leader(), 'a leader')
      group.propose(leader, Uint8Array.of(n))
      live(1_000)
      expect(group.history.length).toBe(n)
      group.crash(leader)
    }
  },
)

test('a voter ignores late pre-election poll responses after it has heard from a leader', () => {
  const r = follower()
  r.tick()
  r.from('b', beat())
  r.tick()
  for (const id of ['b', 'c']) r.from(id, answerOf(1))
  r.tick()
  expect(r.sent('prepare')).toEqual([])
})

test.each([360, 800])(
  'with a round trip of %i ms, a quorum read completes during continuous writes',
  (ms) => {
    const [group, live] = distant(ms, { quorumReads: true })
    live(5_000)
    const leader = defined(group.leader(), 'a leader')
    const write = writer(group, leader, live)
    write(1_000)
    const read = group.read(leader === 'a' ? 'b' : 'a')
    write(1_250)
    expect(group.calls.get(read).state).toBe('done')
  },
)

/** A distant group with a leader, and a function that lets time pass during 100 writes per second. */
function busy(): [Group, NodeId, NodeId, (ms: number) => void] {
  // As 1,024 entries are to 25,600 writes per second.
  const [group, live] = distant(400, { promoteLagEntries: 4 })
  live(3_000)
  const leader = defined(group.leader(), 'a leader')
  return [group, leader, leader === 'a' ? 'b' : 'a', writer(group, leader, live, 5)]
}

describe('during writes, with a round trip of 400 ms:', () => {
  const abc = ['a', 'b', 'c']

  test.each(['learner', 'new member'])('a %s becomes a voter', (kind) => {
    const [group, leader, , write] = busy()
    group.join('d')
    if (kind === 'learner') group.changeMembership(leader, { voters: abc, learners: ['d'] })
    write(2_000)
    group.changeMembership(leader, { voters: [...abc, 'd'] })
    write(kind === 'learner' ? 1_500 : 6_000)
    expect(statusOf(group, leader).membership.voters).toContain('d')
  })

  test('a voter that has lost its disk regains its vote', () => {
    const [group, leader, other, write] = busy()
    write(500)
    group.loseDisk(other)
    group.restart(other)
    write(5_000)
    expect(statusOf(group, leader).membership.version).toBe(2)
  })
})

test('a membership change fails if its new voter fetches entries more slowly than they are written', () => {
  // One entry for each donor and round trip, which is 15 in a second.
  const options = { electionTimeoutMs: 400, promoteLagEntries: 0 }
  const [group, live] = distant(200, options, { messageBytesMax: 1 })
  live(2_000)
  const leader = defined(group.leader(), 'a leader')
  const write = writer(group, leader, live)
  write(1_000)
  group.join('d')
  const call = group.changeMembership(leader, { voters: ['a', 'b', 'c', 'd'] })
  write(8_500)
  expect(statusOf(group, 'd').commitIndex).toBeGreaterThan(40)
  expect(group.calls.get(call)).toMatchObject({ state: 'rejected', rejected: 'UNAVAILABLE' })
})

test('a new voter catches up with many small writes even after fetching one long entry', () => {
  const options = { electionTimeoutMs: 400, promoteLagEntries: 0 }
  const [group, live] = distant(200, options, { messageBytesMax: 100 })
  live(2_000)
  const leader = defined(group.leader(), 'a leader')
  const write = writer(group, leader, live, 2)
  group.propose(leader, new Uint8Array(100))
  write(1_000)
  group.join('d')
  const call = group.changeMembership(leader, { voters: ['a', 'b', 'c', 'd'] })
  write(4_000)
  expect(group.calls.get(call).state).toBe('done')
})
