// A replica whose requests for decided entries go unanswered. Its growing retry delay must not keep it from
// a peer that has them.
import type { NodeId } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { paxos } from '../../src/index.ts'
import { accept, entriesOf, pulled } from '../edges/edge-bench.ts'
import type { Group } from '../support/group.ts'
import { live, loseAll, pass, statusOf } from '../support/group.ts'
import { Recorded, answerOf, b1, beat, follower, leader } from '../support/recorded.ts'

/** A group that `a` leads. All members have stored that its first entry is decided. */
function started(hibernateAfterMs: number = 0): Group {
  const group: Group = new CoreCluster({
    consensus: paxos({ hibernateAfterMs }),
    members: { voters: ['a', 'b', 'c'] },
  })
  group.campaign('a')
  live(group, 200)
  for (const n of [1, 2]) {
    group.propose('a', Uint8Array.of(n))
    live(group, 1_000)
  }
  return group
}

/** Lets time pass, while the disks of some answer. */
function liveWithDisks(group: Group, ms: number, disks: readonly NodeId[]): void {
  for (let passed = 0; passed < ms; passed += 50) {
    group.advance(50)
    pass(group, group.ids, { disks })
  }
}

/** A group of which only `c` is up. Its log is damaged, and its wait for an answer has become the longest. */
function damagedAndAlone(): Group {
  const group = started()
  group.crash('a')
  group.crash('b')
  group.damage('c', 1)
  group.restart('c')
  liveWithDisks(group, 80_000, ['c'])
  return group
}

test('a voter with a damaged log helps elect a leader soon after a long-stopped peer restarts', () => {
  const group = damagedAndAlone()
  group.restart('b')
  live(group, 5_000)
  expect(group.leader()).toBeDefined()
})

test('a voter with a damaged log helps elect a leader soon after a long partition heals', () => {
  const group = damagedAndAlone()
  group.restart('b')
  group.cut('c', 'b')
  live(group, 3_000)
  group.partition(['b'], ['c'])
  liveWithDisks(group, 80_000, ['b', 'c'])
  group.heal()
  live(group, 5_000)
  expect(group.leader()).toBeDefined()
})

test('a voter with a damaged log sends wake messages to each connected host in turn', () => {
  const group = damagedAndAlone()
  for (const peer of ['d', 'e', 'f']) {
    group.join(peer)
    group.step('c', { type: 'peerReachable', peer })
  }
  group.step('c', { type: 'peerUnreachable', peer: 'f' })
  loseAll(group)
  group.advance(2_000)
  const wakes = group.matching({ from: 'c', where: ({ type }) => type === 'wake' })
  expect(wakes.map(({ to }) => to)).toEqual(['d', 'e', 'd', 'e'])
})

test('a voter fetches a missed stop-sign from another peer if the disk of the leader is full', () => {
  const group = started()
  group.partition(['a', 'b'], ['c'])
  group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['l'] })
  live(group, 2_000)
  // This write of the leader never ends, and its answers with entries wait for it.
  group.propose('a', Uint8Array.of(3))
  group.heal()
  liveWithDisks(group, 3_000, ['b', 'c'])
  expect(statusOf(group, 'c').membership.version).toBe(2)
})

test('a voter with a damaged log asks every member for entries, even at the longest retry delay', () => {
  const group = damagedAndAlone()
  group.advance(240_000)
  const requests = group.matching({ where: ({ type }) => type === 'pull' })
  expect(new Set(requests.map(({ to }) => to))).toEqual(new Set(['a', 'b']))
})

test('the fetch retry delay is reset once the leader has sent the missing entries', () => {
  const r = follower()
  for (r.now = 2_000; r.now < 60_000; r.now += 100) r.from('c', answerOf(0, { decided: 1 }))
  r.from('b', accept(b1, [0, 0], entriesOf(1, b1), { decided: 1 }))
  r.from('b', beat({ decided: 1 }))
  r.clear()
  for (; r.now < 60_500; r.now += 100) r.from('c', answerOf(0, { config: 2, decided: 2 }))
  expect(r.times('pull', 'c')).toEqual([0, 300])
})

test('an unreachable member does not lengthen the fetch retry delay for a reachable member', () => {
  const r = new Recorded()
  r.from('c', answerOf(0, { decided: 3 }))
  r.from('c', pulled(b1, 0, 3, entriesOf(1, b1)))
  r.from('c', pulled(b1, 1, 3, entriesOf(2, b1)))
  expect(r.receivers('pull')).toEqual(['c', 'c', 'b'])
  for (r.clear(); r.now < 700; r.now += 100) r.from('c', answerOf(0, { decided: 3 }))
  expect(r.times('pull', 'c')).toEqual([300, 600])
})

test('a quick response resets the fetch retry delay even while an older request is outstanding', () => {
  const r = new Recorded({ members: { voters: ['a', 'c'] } })
  r.from('c', answerOf(0, { decided: 4 }))
  r.from('c', pulled(b1, 0, 4, entriesOf(1, b1)))
  for (; r.now < 2_400; r.now += 100) r.from('c', answerOf(0, { decided: 4 }))
  for (const prev of [1, 2]) r.from('c', pulled(b1, prev, 4, entriesOf(prev + 1, b1)))
  for (r.clear(); r.now < 2_800; r.now += 100) r.from('c', answerOf(0, { decided: 4 }))
  expect(r.times('pull', 'c')).toEqual([300])
})

test('a replica limits the bytes of fetched entries that it buffers out of order', () => {
  const r = new Recorded({ limits: { messageBytesMax: 100, inflightBytesMax: 1_200 } })
  r.from('c', answerOf(0, { decided: 100 }))
  r.from('c', pulled(b1, 0, 100, entriesOf(1, ...Array.from({ length: 10 }, () => b1))))
  // The parts have ten entries, and a message holds only one of the further ones.
  const payload = new Uint8Array(100)
  for (let n = 0; n < r.sent('pull', 'b').length; n++) {
    const index = r.sent('pull', 'b')[n]!.first
    r.from('b', pulled(b1, index - 1, 100, [{ index, epoch: b1, kind: 'command', payload }]))
  }
  const requested = r.sent('pull', 'b').map(({ first }) => first)
  expect(requested).toEqual([21, 22, 23, 31, 32, 33, 41, 42, 43])
  const rest = entriesOf(11, ...Array.from({ length: 10 }, () => b1))
  r.clear().from('c', pulled(b1, 10, 100, rest))
  expect(r.sent('pull', 'c')).toMatchObject([{ first: 24, last: 30 }])
})

test('a replica does not fetch entries from a peer that knows no configuration', () => {
  const voters = ['a', 'b', 'c', 'd', 'e']
  const group = new CoreCluster({ consensus: paxos(), members: { voters } })
  group.campaign('a')
  live(group, 200)
  for (let n = 1; n <= 3; n++) {
    live(group, 1_000)
    group.propose('a', Uint8Array.of(n))
    group.stabilize()
  }
  group.damage('c', 1)
  group.restart('c')
  const pullsAfterWake = (config: number): number => {
    group.step('c', { type: 'receive', from: 'd', message: { type: 'wake', config, ballot: 0 } })
    group.persist('c')
    return group.matching({ from: 'c', to: 'd' }).filter(({ message }) => message.type === 'pull')
      .length
  }
  expect(pullsAfterWake(0)).toBe(0)
  expect(pullsAfterWake(1)).toBe(1)
})

/** A group with one entry in each message, whose first members are gone unless they are among `voters`. */
function moved(voters: readonly NodeId[]): Group {
  const group: Group = new CoreCluster({
    consensus: paxos({ hibernateAfterMs: 2_000 }),
    members: { voters: ['a', 'b', 'c'] },
    limits: { messageBytesMax: 1 },
  })
  group.campaign('a')
  live(group, 200)
  for (let n = 1; n <= 5; n++) group.propose('a', Uint8Array.of(n))
  for (const id of voters) if (!group.ids.includes(id)) group.join(id)
  group.changeMembership('a', { voters })
  live(group, 1_000)
  for (const id of ['a', 'b', 'c']) if (!voters.includes(id)) group.crash(id)
  return group
}

test('a voter with a damaged log installs a snapshot even if former members do not respond', () => {
  const group = moved(['d', 'e', 'f'])
  group.crash('e')
  group.damage('f', 1)
  group.restart('f')
  while (statusOf(group, 'f').commitIndex === 0) {
    group.advance(10)
    pass(group, group.ids, { held: ['pulled'] })
    for (const flight of group.matching({ from: 'd', to: 'f' })) group.deliver(flight)
  }
  loseAll(group)
  group.cut('f', 'd')
  live(group, 1_200)
  group.heal()
  group.snapshot('d')
  live(group, 5_000)
  expect(group.leader()).toBeDefined()
})

test.each([
  ['is an initial member', 'c'],
  ['joined later', 'f'],
])('a voter that %s wakes its hibernating group after losing its disk', (_, id) => {
  const group = moved(['d', 'e', id])
  live(group, 3_000)
  group.loseDisk(id)
  group.restart(id)
  group.step(id, { type: 'peerReachable', peer: 'd' })
  pass(group, group.ids, { held: ['wake', 'pulled'] })
  for (const flight of group.matching({ to: id })) group.deliver(flight)
  loseAll(group)
  expect(statusOf(group, id).membership.version).toBe(1)
  live(group, 5_000)
  expect(statusOf(group, id).membership.version).toBe(3)
})

/** A hibernating group whose empty voter f has just fetched a snapshot from before it joined. */
function withOldSnapshot(): Group {
  const group = started(3_000)
  group.snapshot('a')
  group.join('f')
  group.changeMembership('a', { voters: ['a', 'b', 'f'] })
  live(group, 4_000)
  group.loseDisk('f')
  group.restart('f')
  group.step('f', { type: 'peerReachable', peer: 'a' })
  pass(group, group.ids, { held: ['wake'] })
  group.fetchSnapshot('f')
  return group
}

test('a voter with a replaced disk wakes its hibernating group after installing a snapshot from before it joined', () => {
  const group = withOldSnapshot()
  loseAll(group)
  expect(statusOf(group, 'f').membership.version).toBe(1)
  live(group, 5_000)
  expect(statusOf(group, 'f').membership.version).toBe(3)
})

test('a voter with a replaced disk fetches entries right after installing a snapshot from before it joined', () => {
  const group = withOldSnapshot()
  pass(group, group.ids, { held: ['wake'] })
  expect(statusOf(group, 'f').membership.voters).toContain('f')
})

test('a voter that was removed and added again wakes its hibernating group after losing its disk', () => {
  const group = started(2_000)
  for (const id of ['d', 'e']) group.join(id)
  group.changeMembership('a', { voters: ['d'] })
  live(group, 500)
  group.changeMembership('d', { voters: ['c', 'e'] })
  live(group, 500)
  group.transfer(group.leader()!, 'e')
  live(group, 3_000)
  group.crash('d')
  group.loseDisk('c')
  group.restart('c')
  for (const peer of ['b', 'e']) group.step('c', { type: 'peerReachable', peer })
  pass(group, ['b', 'c'])
  loseAll(group)
  expect(statusOf(group, 'c').membership.version).toBe(2)
  live(group, 2_000)
  expect(statusOf(group, 'c').membership.version).toBe(4)
})

test('a voter with a replaced disk wakes its hibernating group even after it has fetched all entries of a former member', () => {
  const group = started(2_000)
  group.join('f')
  group.crash('c')
  group.changeMembership('a', { voters: ['a', 'b'] })
  live(group, 500)
  group.changeMembership('a', { voters: ['a', 'b', 'f'] })
  live(group, 3_000)
  group.restart('c')
  group.loseDisk('f')
  group.restart('f')
  for (const peer of ['c', 'a', 'b']) group.step('f', { type: 'peerReachable', peer })
  pass(group, ['c', 'f'])
  group.crash('c')
  loseAll(group)
  expect(statusOf(group, 'f').membership.version).toBe(1)
  live(group, 5_000)
  expect(statusOf(group, 'f').membership.version).toBe(4)
})

test('a voter with a replaced disk wakes its hibernating group even if a former member reported a leader', () => {
  const group = started(2_000)
  group.join('d')
  group.changeMembership('a', { voters: ['a', 'b', 'd'] })
  live(group, 3_000)
  group.partition(['a', 'b', 'c'])
  group.changeMembership('a', { voters: ['a', 'b', 'c'] })
  live(group, 3_000)
  group.partition(['c', 'd'])
  group.loseDisk('c')
  group.restart('c')
  for (const peer of ['d', 'a', 'b']) group.step('c', { type: 'peerReachable', peer })
  group.stabilize()
  expect(statusOf(group, 'c').membership.version).toBe(2)
  group.partition(['a', 'b', 'c'])
  live(group, 5_000)
  expect(statusOf(group, 'c').membership.version).toBe(4)
})

test("a voter campaigns if the leader crashes right after it has repaired the voter's log", () => {
  const group: Group = new CoreCluster({
    consensus: paxos({ hibernateAfterMs: 0 }),
    members: { voters: ['a', 'b', 'c', 'd'] },
  })
  group.campaign('a')
  live(group, 200)
  group.propose('a', Uint8Array.of(1))
  live(group, 200)
  group.damage('c', 1)
  group.crash('c')
  group.restart('c')
  for (let ms = 0; ms < 2_000 && group.replica('c').appliedIndex === 0; ms += 10) live(group, 10)
  group.partition(['c', 'a'], ['c', 'b'], ['c', 'd'])
  group.crash('a')
  live(group, 3_000)
  expect(group.leader()).toBe('c')
})

test('a draining voter becomes leader if the campaigns of another voter keep failing', () => {
  const group: Group = new CoreCluster({
    consensus: paxos(),
    members: { voters: ['a', 'b', 'c', 'd', 'e'] },
  })
  group.replica('a').running.avoidLeading?.(true)
  group.campaign('d')
  live(group, 200)
  group.propose('d', Uint8Array.of(1))
  pass(group, ['c', 'd'])
  loseAll(group)
  // `c` answers `b`, but its promise counts only with the log of `d`, or with three undamaged ones.
  group.partition(['a', 'b', 'c'], ['a', 'd'], ['a', 'e'])
  group.damage('c', 1)
  for (const id of ['c', 'd']) {
    group.crash(id)
    group.restart(id)
  }
  for (let ms = 0; ms < 30_000 && group.leader() === undefined; ms += 50) {
    group.advance(50)
    group.stabilize()
  }
  const call = group.propose('a', Uint8Array.of(2))
  group.stabilize()
  expect(group.calls.get(call)).toMatchObject({ state: 'done' })
})

test('a voter wakes its hibernating group if it restarts with an old membership that does not include it', () => {
  const group = withOldSnapshot()
  group.persist('f')
  loseAll(group)
  // Only the replica restarts: no connection is new.
  group.crash('f')
  group.restart('f')
  expect(statusOf(group, 'f').membership.version).toBe(1)
  live(group, 2_000)
  expect(statusOf(group, 'f').membership.version).toBe(3)
})

test('a leader of priority 0 that is preempted looks for the new leader without delay', () => {
  const r = leader({ paxos: { priority: 0, hibernateAfterMs: 0 } })
  r.from('b', { type: 'nack', config: 1, ballot: 2 * r.status.epoch })
  r.until(200)
  expect(r.receivers('ask')).toContain('b')
})
