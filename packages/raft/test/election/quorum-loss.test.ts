// Recovery from quorum loss: choosing a survivor, making it the only voter, and adding voters again.
import type { DurableState, Entry, MembershipTarget, NodeId } from '@quorate/core'
import { decode, encode, isQuorateError, membershipOf, noTracer } from '@quorate/core'
import { membershipPayload } from '@quorate/core/internal'
import { expect, test } from 'vitest'
import { bestSurvivor, planQuorumLoss } from '../../src/quorum-loss.ts'
import { hardStateCodec } from '../../src/state/hard-state.ts'
import { Driven, stored } from '../support/driven.ts'
import type { Group } from '../scenarios/scenarios.ts'
import { elect, groupOf, live, put } from '../scenarios/scenarios.ts'

/** What `load` would give of a replica's disk. */
function stateOf(group: Group, id: NodeId, faulty: DurableState['faulty'] = []): DurableState {
  const { hardState, snapshot, firstIndex, baseEpoch, entries } = group.replica(id).durable
  const epochs = [
    { from: firstIndex - 1, epoch: baseEpoch },
    ...entries.map(({ index, epoch }) => ({ from: index, epoch })),
  ]
  return {
    hardState,
    snapshot,
    firstIndex,
    lastIndex: firstIndex + entries.length - 1,
    epochs,
    tail: entries,
    membershipEntries: entries.filter(({ kind }) => kind === 'membership'),
    faulty,
  }
}

function lost(members: MembershipTarget): Group {
  const group = groupOf({ tracer: noTracer }, members)
  elect(group, 'a')
  if (members.witnesses !== undefined) return group
  put(group, 'a', 'x')
  group.partition(['a', 'b', 'c'], ['d', 'e'])
  put(group, 'a', 'y')
  for (const id of group.ids) group.crash(id)
  return group
}

const five: MembershipTarget = { voters: ['a', 'b', 'c', 'd', 'e'] }

test('after quorum loss, forced recovery makes the survivor with the best log the only voter', () => {
  const group = lost(five)
  const left = new Map(['c', 'd'].map((id) => [id, stateOf(group, id)]))
  const survivor = bestSurvivor(left)
  expect(survivor).toBe('c')
  const plan = planQuorumLoss(survivor, left.get(survivor) as DurableState)
  expect(plan).toMatchObject({
    survivor: 'c',
    lastIndex: 3,
    lastTerm: 1,
    before: { version: 1, voters: ['a', 'b', 'c', 'd', 'e'] },
    after: { version: 2, voters: ['c'], outgoing: [] },
  })
  expect(plan.undecided).toBe(plan.lastIndex - plan.commitIndex)
  // So far nothing has changed: that was the dry run.
  const replica = group.replica('c')
  expect(replica.durable.entries).toHaveLength(3)
  replica.durable = {
    ...replica.durable,
    hardState: plan.batch.hardState,
    entries: [...replica.durable.entries, ...plan.batch.append],
  }
  group.heal()
  group.restart('c')
  live(group, 5_000)
  expect(group.leader()).toBe('c')
  expect(group.replica('c').appliedIndex).toBe(5)
  group.join('f')
  group.join('g')
  const grow = group.changeMembership('c', { voters: ['c', 'f', 'g'] }, 2)
  live(group, 2_000)
  expect(group.calls.get(grow).state).toBe('done')
  put(group, 'c', 'z')
})

test('forced recovery refuses a witness, a learner, and a replica with damaged or missing state', () => {
  const group = lost({ ...five, witnesses: ['e'], learners: ['l'] })
  const codeOf = (run: () => unknown): string => {
    try {
      run()
    } catch (error) {
      if (isQuorateError(error)) return error.code
    }
    return 'none'
  }
  expect(codeOf(() => planQuorumLoss('e', stateOf(group, 'e')))).toBe('INVALID_ARGUMENT')
  expect(codeOf(() => planQuorumLoss('l', stateOf(group, 'l')))).toBe('INVALID_ARGUMENT')
  const faulty = [{ first: 2, last: 2 }]
  expect(codeOf(() => planQuorumLoss('c', stateOf(group, 'c', faulty)))).toBe('STORAGE_CORRUPT')
  const blank = { ...stateOf(group, 'c'), hardState: undefined }
  expect(codeOf(() => planQuorumLoss('c', blank))).toBe('STORAGE_CORRUPT')
  expect(codeOf(() => bestSurvivor(new Map([['c', blank]])))).toBe('INVALID_ARGUMENT')
})

test('forced recovery refuses a partly repaired log that ends before the applied index', () => {
  const group = groupOf({ tracer: noTracer }, five, {}, { limits: { messageBytesMax: 1 } })
  elect(group, 'a')
  for (const text of 'xyz') put(group, 'a', text)
  const c = group.replica('c')
  const { appliedIndex } = c
  group.damage('c', 2)
  group.restart('c')
  for (let steps = 0; c.durable.entries.length !== appliedIndex - 1; steps++) {
    expect(steps).toBeLessThan(1_000)
    const [flight] = group.messages
    if (flight === undefined) group.advance(10)
    else group.deliver(flight)
    group.persist('c')
  }
  // The new members would take the place of z, which a state on disk contains.
  const state = stateOf(group, 'c')
  expect(() => planQuorumLoss('c', state, appliedIndex)).toThrow('repaired only in part')
  expect(planQuorumLoss('c', state).lastIndex).toBe(appliedIndex - 1)
})

test('forced recovery accepts a survivor that has lost committed entries at the end of its log', () => {
  // A salvage cannot always record such entries as lost.
  const state = stored([1, 1], { commit: 5 })
  const { batch, ...plan } = planQuorumLoss('a', state)
  const a = new Driven({
    recovered: {
      ...stored([1, 1, 2]),
      hardState: batch.hardState,
      tail: [...state.tail, ...batch.append],
      membershipEntries: batch.append,
    },
  })
  a.runTo(2_000)
  expect(a.status).toMatchObject({ role: 'leader', commitIndex: 4 })
  expect(plan).toMatchObject({ lastIndex: 2, commitIndex: 2, undecided: 0 })
})

test('bestSurvivor picks the lowest ID among equal logs, and skips a damaged log', () => {
  const group = lost(five)
  const states = new Map(['c', 'b', 'a'].map((id) => [id, stateOf(group, id)]))
  expect(bestSurvivor(states)).toBe('a')
  states.set('a', stateOf(group, 'a', [{ first: 1, last: 1 }]))
  expect(bestSurvivor(states)).toBe('b')
})

test.each<[string, MembershipTarget, readonly NodeId[]]>([
  ['a witness', { voters: ['a', 'b', 'c', 'd', 'e'], witnesses: ['b'] }, ['b', 'c']],
  ['a learner', { voters: ['a', 'c', 'd'], learners: ['b'] }, ['b', 'c']],
])('among equal logs, bestSurvivor picks a full voter and not %s', (_what, members, left) => {
  const group = groupOf({ tracer: noTracer }, members)
  elect(group, 'a')
  live(group, 500)
  const states = new Map(left.map((id) => [id, stateOf(group, id)]))
  const survivor = bestSurvivor(states)
  expect(survivor).toBe('c')
  expect(planQuorumLoss(survivor, states.get(survivor) as DurableState).after.voters).toEqual(['c'])
})

test("forced recovery refuses a former witness that has not yet received the state machine's data", () => {
  const members = { voters: ['a', 'b', 'c', 'w'], witnesses: ['w'] }
  const group = groupOf({ tracer: noTracer }, members)
  elect(group, 'a')
  const state = stateOf(group, 'w')
  const payload = membershipPayload(membershipOf({ voters: members.voters }, 2))
  const entry: Entry = { index: 2, epoch: 1, kind: 'membership', payload }
  const voter = { ...state, lastIndex: 2, membershipEntries: [entry] }
  expect(() => bestSurvivor(new Map([['w', voter]]))).toThrow('no voter that keeps state')
  expect(() => planQuorumLoss('w', voter)).toThrow('no voter that keeps state')
})

test('after quorum loss, a survivor keeps its entries from three terms and leads in a later term', () => {
  const group = groupOf({ tracer: noTracer }, five)
  for (const id of ['a', 'b', 'c']) {
    if (id === 'a') elect(group, id)
    else group.transfer(group.leader() as NodeId, id)
    live(group, 100)
    put(group, id, id)
  }
  for (const id of group.ids) group.crash(id)
  const replica = group.replica('d')
  const before = replica.durable.entries
  expect(new Set(before.map(({ epoch }) => epoch)).size).toBe(3)
  const { batch, lastTerm } = planQuorumLoss('d', stateOf(group, 'd'))
  expect(lastTerm).toBe(before.at(-1)?.epoch)
  replica.durable = {
    ...replica.durable,
    hardState: batch.hardState,
    entries: [...before, ...batch.append],
  }
  group.restart('d')
  live(group, 5_000)
  for (const id of ['f', 'g']) group.join(id)
  const grow = group.changeMembership('d', { voters: ['d', 'f', 'g'] })
  live(group, 2_000)
  expect(group.calls.get(grow).state).toBe('done')
  const { entries } = group.replica('f').durable
  expect(entries.slice(0, before.length)).toEqual(before)
  expect(entries[before.length]?.epoch).toBeGreaterThan(lastTerm)
})

test('forced recovery counts entries in a snapshot or a durable state machine as committed', () => {
  const group = groupOf({ tracer: noTracer }, five)
  elect(group, 'a')
  put(group, 'a', 'x')
  group.snapshot('c')
  put(group, 'a', 'y')
  const state = stateOf(group, 'c')
  expect(planQuorumLoss('c', state)).toMatchObject({ commitIndex: 2, undecided: 1 })
  expect(planQuorumLoss('c', state, 3)).toMatchObject({ commitIndex: 3, undecided: 0 })
})

test('forced recovery accepts a survivor whose log has damage before its snapshot index', () => {
  const group = groupOf({ tracer: noTracer }, five)
  elect(group, 'a')
  group.partition(['a', 'b', 'c'], ['d', 'e'])
  put(group, 'a', 'x')
  group.snapshot('c', 2)
  put(group, 'a', 'y')
  for (const id of group.ids) group.crash(id)
  group.damage('c', 2)
  const damaged = (last: number): DurableState => stateOf(group, 'c', [{ first: 2, last }])
  const best = (state: DurableState): NodeId =>
    bestSurvivor(new Map([['d', stateOf(group, 'd')]]).set('c', state))
  expect([best(damaged(2)), best(damaged(3))]).toEqual(['c', 'd'])
  expect(() => planQuorumLoss('c', damaged(3))).toThrow('is damaged')
  // The storage may not know the term of an unreadable last entry.
  const unknown = { ...damaged(2), lastIndex: 2, epochs: [{ from: 0, epoch: 0 }] }
  expect(best(unknown)).toBe('c')
  const { batch } = planQuorumLoss('c', damaged(2))
  const replica = group.replica('c')
  const entries = [...replica.durable.entries, ...batch.append]
  replica.durable = { ...replica.durable, hardState: batch.hardState, entries }
  group.heal()
  group.restart('c')
  live(group, 2_500)
  group.join('f')
  group.changeMembership('c', { voters: ['c', 'f'] })
  live(group, 500)
  put(group, 'c', 'z')
})

test('forced recovery accepts a voter whose removal is not committed', () => {
  const group = groupOf({ tracer: noTracer }, five)
  elect(group, 'a')
  group.partition(['a', 'b', 'c'], ['d', 'e'])
  put(group, 'a', 'x')
  for (const id of ['b', 'c']) group.crash(id)
  group.heal()
  for (const id of ['d', 'e']) group.crash(id)
  group.changeMembership('a', { voters: ['b', 'c', 'd', 'e'] })
  group.stabilize()
  group.crash('a')
  const left = new Map(['a', 'd', 'e'].map((id) => [id, stateOf(group, id)]))
  expect(bestSurvivor(left)).toBe('a')
  const { batch, before } = planQuorumLoss('a', stateOf(group, 'a'))
  expect(before.voters).toEqual(['b', 'c', 'd', 'e'])
  const replica = group.replica('a')
  const entries = [...replica.durable.entries, ...batch.append]
  replica.durable = { ...replica.durable, hardState: batch.hardState, entries }
  group.restart('a')
  live(group, 2_500)
  put(group, 'a', 'y')
})

test('among equal logs, forced recovery prefers a remaining voter to a voter that is being removed', () => {
  const group = groupOf({ tracer: noTracer }, five)
  elect(group, 'b')
  group.changeMembership('b', { voters: ['b', 'c', 'd', 'e'] })
  group.stabilize()
  const state = stateOf(group, 'a')
  expect(planQuorumLoss('a', state).lastIndex).toBe(stateOf(group, 'c').lastIndex)
  expect(bestSurvivor(new Map([['c', stateOf(group, 'c')]]).set('a', state))).toBe('c')
  const hard = decode(hardStateCodec, state.hardState as Uint8Array)
  const hardState = encode(hardStateCodec, { ...hard, commit: state.lastIndex })
  expect(() => planQuorumLoss('a', { ...state, hardState })).toThrow('no voter')
})

test('forced recovery refuses a removed voter once its state machine or snapshot contains the removal', () => {
  const group = groupOf({ tracer: noTracer }, five)
  elect(group, 'b')
  group.changeMembership('b', { voters: ['b', 'c', 'd', 'e'] })
  live(group, 3_000)
  put(group, 'b', 'x')
  const { appliedIndex } = group.replica('a')
  const state = stateOf(group, 'a')
  // The stored commit index is before the removal.
  expect(planQuorumLoss('a', state, appliedIndex - 1).undecided).toBe(1)
  expect(() => planQuorumLoss('a', state, appliedIndex)).toThrow('no voter')
  group.snapshot('a')
  group.stabilize()
  expect(() => planQuorumLoss('a', stateOf(group, 'a'))).toThrow('no voter')
})
