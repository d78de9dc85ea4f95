// A leader whose disk stops responding while its followers need data from that disk.
import type { NodeId } from '@quorate/core'
import { encodeUtf8, noTracer } from '@quorate/core'
import { expect, test } from 'vitest'
import type { Group } from '../scenarios/scenarios.ts'
import { elect, forget, groupOf, live, put } from '../scenarios/scenarios.ts'

/** A group in which c has missed entries that its leader a no longer has in memory. */
function withLaggard(): Group {
  const limits = { logWindowBytesMax: 256 }
  const group = groupOf({ tracer: noTracer }, { voters: ['a', 'b', 'c'] }, {}, { limits })
  elect(group, 'a')
  group.crash('c')
  for (let n = 0; n < 20; n++) put(group, 'a', `${n}`.repeat(100))
  group.restart('c')
  return group
}

/** Lets time pass while the disk of a completes no write and gives no snapshot. */
function stall(group: Group, ms: number): void {
  for (let passed = 0; passed < ms; passed += 50) {
    group.advance(50)
    for (const flight of group.matching()) group.deliver(flight)
    for (const id of ['b', 'c']) if (group.replica(id).up) group.persist(id)
    const { up, wish } = group.replica('c')
    if (up && wish !== undefined) group.fetchSnapshot('c', 'b')
  }
}

function expectWrite(group: Group): void {
  group.propose('a', encodeUtf8('x'))
  stall(group, 10_000)
  const call = group.propose(group.leader() as NodeId, encodeUtf8('y'))
  stall(group, 1_000)
  expect(group.calls.get(call).state).toBe('done')
}

test('a leader is replaced if its disk stalls while a voter needs entries from that disk', () => {
  const group = withLaggard()
  group.delay('a', { reads: true })
  expectWrite(group)
})

test('a leader is replaced if its disk stalls while a voter needs a snapshot from that disk', () => {
  const group = withLaggard()
  group.snapshot('a')
  expectWrite(group)
})

test('a leader with a stalled disk keeps leading if the voter that needs a snapshot is down', () => {
  const group = withLaggard()
  group.snapshot('a')
  group.propose('a', encodeUtf8('x'))
  stall(group, 1_000)
  group.crash('c')
  stall(group, 10_000)
  expect(group.leader()).toBe('a')
})

test('a leader with a stalled disk can make another member the only voter', () => {
  const group = groupOf({ tracer: noTracer }, { voters: ['a', 'b', 'c'] })
  elect(group, 'a')
  group.changeMembership('a', { voters: ['b'] })
  // Sooner than a stall is noticed: a successor would end the change too.
  stall(group, 1_000)
  const { membership } = group.replica('b').running.status()
  expect(membership).toMatchObject({ voters: ['b'], outgoing: [] })
  expectWrite(group)
})

/** Both followers lack entries that only the disk of a has, and it answers no read. */
function leaveBothBehind(group: Group): void {
  for (let n = 0; n < 10; n++) group.propose('a', new Uint8Array(100))
  group.persist('a')
  for (const flight of group.matching()) group.drop(flight)
  group.delay('a', { reads: true })
}

test('a leader steps down if its disk stalls while all followers need entries from that disk', () => {
  const group = withLaggard()
  leaveBothBehind(group)
  expectWrite(group)
})

test('a leader that cannot read from its disk is replaced if followers need entries and a snapshot', () => {
  const group = withLaggard()
  group.snapshot('a')
  group.stabilize(['a', 'b'])
  leaveBothBehind(group)
  // It can win an election again, and then steps down again.
  for (let passed = 0; passed < 60_000 && group.leader() !== 'b'; passed += 50) {
    group.persist('a')
    stall(group, 50)
  }
  expect(group.leader()).toBe('b')
})

test("a leader with a stalled disk keeps leading if the only possible successor cannot win the witness's vote", () => {
  const members = { voters: ['a', 'b', 'c'], witnesses: ['b'] }
  const group = groupOf({ tracer: noTracer }, members, {}, { limits: { logWindowBytesMax: 256 } })
  elect(group, 'a')
  group.crash('c')
  for (let n = 0; n < 20; n++) put(group, 'a', `${n}`.repeat(100))
  group.restart('c')
  group.delay('a', { reads: true })
  group.propose('a', encodeUtf8('x'))
  stall(group, 15_000)
  expect(group.leader()).toBe('a')
})

test('leadership returns to the highest-priority voter only once its disk completes reads again', () => {
  const more = { limits: { logWindowBytesMax: 256 }, own: { a: { priority: 2 } } }
  const group = groupOf({ tracer: noTracer }, { voters: ['a', 'b', 'c'] }, {}, more)
  elect(group, 'a')
  for (let n = 0; n < 20; n++) put(group, 'a', `${n}`.repeat(100))
  group.crash('a')
  group.restart('a')
  group.delay('a', { reads: true })
  live(group, 20_000)
  for (let n = 0; n < 20; n++) {
    put(group, group.leader() as NodeId, 'x')
    live(group, 1_000)
  }
  group.delay('a', {})
  put(group, group.leader() as NodeId, 'y')
  live(group, 20_000)
  expect(group.leader()).toBe('a')
})

test('leadership does not return to a higher-priority voter that stepped down because of stalled disk reads', () => {
  const more = { limits: { logWindowBytesMax: 256 }, own: { a: { priority: 2 } } }
  const group = groupOf({ tracer: noTracer }, { voters: ['a', 'b', 'c'] }, {}, more)
  elect(group, 'a')
  for (let n = 0; n < 20; n++) put(group, 'a', `${n}`.repeat(100))
  leaveBothBehind(group)
  group.crash('a')
  group.restart('a')
  group.delay('a', { reads: true })
  elect(group, 'a')
  // It can win an election again, and then steps down again.
  for (let passed = 0; passed < 60_000 && (group.leader() ?? 'a') === 'a'; passed += 100) {
    live(group, 100)
  }
  for (let n = 0; n < 8; n++) {
    live(group, 1_000)
    expect(group.leader()).not.toBe('a')
  }
  put(group, group.leader() as NodeId, 'x')
})

test("a leader is eventually replaced if the removal of a voter is stored only on the leader's stalled disk", () => {
  const group = withLaggard()
  for (let n = 0; n < 10; n++) group.propose('a', new Uint8Array(100))
  group.changeMembership('a', { voters: ['a', 'b'] })
  leaveBothBehind(group)
  stall(group, 40_000)
  expectWrite(group)
})

test("a leader with a stalled disk is eventually replaced even if the successor's acknowledgements were lost", () => {
  const members = { voters: ['a', 'b', 'c'], witnesses: ['c'] }
  const group = groupOf({ tracer: noTracer }, members, {}, { limits: { logWindowBytesMax: 256 } })
  elect(group, 'a')
  for (let n = 0; n < 10; n++) group.propose('a', new Uint8Array(100))
  group.persist('a')
  for (const flight of group.matching()) group.deliver(flight)
  for (const id of ['b', 'c']) group.persist(id)
  for (const flight of group.matching({ from: 'b' })) group.drop(flight)
  for (const flight of group.matching()) group.deliver(flight)
  group.delay('a', { reads: true })
  group.step('a', { type: 'peerUnreachable', peer: 'b' })
  group.step('a', { type: 'peerReachable', peer: 'b' })
  group.propose('a', encodeUtf8('x'))
  stall(group, 40_000)
  expectWrite(group)
})

test('a leader keeps leading through a disk stall if the reachable voters are too few for an election', () => {
  const voters = ['a', 'b', 'c', 'd', 'e']
  const group = groupOf(
    { tracer: noTracer },
    { voters },
    { commitSlack: 1 },
    { commitQuorum: () => 2 },
  )
  elect(group, 'a')
  group.crash('d')
  group.crash('e')
  group.propose('a', encodeUtf8('x'))
  stall(group, 60_000)
  live(group, 20_000)
  expect(group.leader()).toBe('a')
  put(group, 'a', 'y')
})

test('a leader can still remove the voter of a lost zone after a disk read has stalled', () => {
  const voters = ['a', 'b', 'c', 'd', 'e']
  const zones = { a: 'x', b: 'x', c: 'x', d: 'x', e: 'y' }
  const limits = { logWindowBytesMax: 256 }
  const group = groupOf({ tracer: noTracer }, { voters }, { commitZones: 2, zones }, { limits })
  elect(group, 'a')
  group.crash('c')
  for (let n = 0; n < 20; n++) put(group, 'a', `${n}`.repeat(100))
  group.crash('e')
  group.delay('a', { reads: true })
  group.restart('c')
  group.propose('a', encodeUtf8('x'))
  live(group, 8_000)
  group.delay('a', {})
  live(group, 10_000)
  const call = group.changeMembership(group.leader() as NodeId, { voters: ['a', 'b', 'c', 'd'] })
  live(group, 5_000)
  expect(group.calls.get(call).state).toBe('done')
})

test('a leader keeps leading through a disk stall while a wiped voter waits to be readmitted', () => {
  const own = { b: { priority: 0 }, c: { priority: 0 } }
  const group = groupOf({ tracer: noTracer }, { voters: ['a', 'b', 'c'] }, {}, { own })
  elect(group, 'a')
  group.propose('a', encodeUtf8('x'))
  stall(group, 1_000)
  forget(group, 'c')
  stall(group, 60_000)
  // From here on no leader can be elected.
  group.crash('b')
  live(group, 2_000)
  expect(group.leader()).toBe('a')
  const call = group.changeMembership('a', { voters: ['a', 'c'] })
  live(group, 5_000)
  expect(group.calls.get(call).state).toBe('done')
})

test('a group does not hibernate until a voter with a stalled disk has confirmed its readmission', () => {
  const group = groupOf(
    { tracer: noTracer },
    { voters: ['a', 'b', 'c'] },
    { hibernateAfterMs: 500 },
  )
  elect(group, 'a')
  forget(group, 'c')
  // It has the entry that repeats the members; the next heartbeat readmits it.
  for (let n = 0; n < 300 && group.replica('c').durable.entries.length < 2; n++) live(group, 10)
  for (let passed = 0; passed < 3_000; passed += 10) {
    group.advance(10)
    for (const flight of group.matching()) group.deliver(flight)
  }
  live(group, 3_000)
  expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
  // Only the answer to a heartbeat tells the leader that c counts again.
  const call = group.transfer('a', 'c')
  live(group, 1_000)
  expect(group.calls.get(call).state).toBe('done')
})

test('a leader with a stalled disk is eventually replaced by a voter of priority 0, despite a crashed learner', () => {
  const voters = ['a', 'b', 'c']
  const own = { b: { priority: 0 }, c: { priority: 0 } }
  const group = groupOf({ tracer: noTracer }, { voters }, {}, { own })
  elect(group, 'a')
  group.join('d')
  group.changeMembership('a', { voters, learners: ['d'] })
  group.stabilize()
  // It has answered as a replica without state, and no heartbeat has readmitted it.
  group.crash('d')
  group.propose('a', encodeUtf8('x'))
  stall(group, 40_000)
  expectWrite(group)
})

test.each([1, 4])(
  'a former leader whose stalled disk cannot store a vote does not depose its successor (seed %i)',
  (seed) => {
    const members = { voters: ['a', 'b', 'c'], witnesses: ['c'] }
    const group = groupOf({ tracer: noTracer }, members, {}, { own: { b: { priority: 0 } }, seed })
    elect(group, 'a')
    group.propose('a', encodeUtf8('x'))
    stall(group, 45_000)
    expect(group.leader()).toBe('b')
  },
)
