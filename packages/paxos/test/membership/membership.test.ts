// A change of members at one replica: when the stop-sign is proposed, and what the call says about the outcome.
import type { MembershipTarget } from '@quorate/core'
import { decode, membershipOf } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import type { PaxosMessage } from '../../src/index.ts'
import { hardStateCodec } from '../../src/state/hard-state.ts'
import {
  abc,
  accept,
  accepted,
  ballot,
  entriesOf,
  hardState,
  heartbeatReply,
  promise,
  pulled,
  stopSign,
} from '../edges/edge-bench.ts'
import {
  Recorded,
  a1,
  answerOf,
  b1,
  bare,
  beat,
  c2,
  five,
  follower,
  leader,
  withLearner,
} from '../support/recorded.ts'

const ab = { voters: ['a', 'b'] }
const abcd = { voters: ['a', 'b', 'c', 'd'] }

const ones = (length: number): number[] => Array.from({ length }, () => 1)

/** Whether it has proposed a stop-sign since the record was cleared. */
function sealed(r: Recorded): boolean {
  return r.sent('accept').some(({ entries }) => entries.some(({ kind }) => kind === 'membership'))
}

/** Has the stop-sign at the end of the log decided. */
function decideSign(r: Recorded): void {
  r.sync()
  r.from('b', accepted(r.status.epoch, r.status.lastIndex))
}

test.each<[MembershipTarget, number | undefined, string | undefined]>([
  [ab, 1, undefined],
  [ab, 0, 'CONFLICT'],
  [ab, 2, 'CONFLICT'],
  [abc, 2, 'CONFLICT'],
  [{ voters: [] }, undefined, 'INVALID_MEMBERSHIP'],
  [{ voters: ['a'], learners: ['a'] }, undefined, 'INVALID_MEMBERSHIP'],
  [{ ...ab, learners: ['k', 'l'] }, undefined, undefined],
  [{ ...ab, learners: ['k', 'l', 'm'] }, undefined, 'INVALID_MEMBERSHIP'],
])('a change to %j from version %s, with at most four members: %s', (target, version, code) => {
  const r = leader({ limits: { membersMax: 4 } })
  expect(r.outcome(r.change(target, version))?.code).toBe(code)
  expect(sealed(r)).toBe(code === undefined)
})

describe('a new voter', () => {
  test.each([
    [{}, 1_024],
    [{ promoteLagEntries: 3 }, 3],
    [{ promoteLagEntries: 0 }, 0],
  ])('with %j may lack %i entries, as a learner too', (paxos, lag) => {
    for (const id of ['d', 'l']) {
      const r = leader({ paxos, members: withLearner })
      for (const count of [1_000, 30]) r.commit(ones(count))
      r.change({ voters: ['a', 'b', 'c', id] })
      const seals = [1_029 - lag, 1_030 - lag].map((index) => {
        if (id === 'd') r.confirm(id, { decided: index })
        else r.from(id, accepted(a1, index))
        r.confirm('b')
        return sealed(r)
      })
      expect(seals).toEqual([false, true])
    }
  })

  test('gets heartbeats and reads, and must know where it may vote; writes go on meanwhile', () => {
    const r = leader()
    r.change({ voters: ['a', 'b', 'c', 'd', 'e'], learners: ['l'] })
    expect(r.receivers('heartbeat')).toEqual(['b', 'c', 'd', 'e'])
    r.from('d', { type: 'read', config: 1, ballot: 0, token: 1, lease: true })
    expect(r.receivers('readReply')).toEqual(['d'])
    r.confirm('d')
    r.confirm('e', { briefed: false })
    expect(r.outcome(r.propose(1))).toBeUndefined()
    expect(r.outcome(r.change(ab))).toMatchObject({ code: 'CONFLICT' })
    expect(sealed(r)).toBe(false)
    r.confirm('e')
    expect(r.outcome(r.propose(1))).toMatchObject({ code: 'PROPOSAL_DROPPED', leader: 'a' })
    expect(r.status.lastIndex).toBe(2)
  })

  test('that is a learner must be synchronised, and know where it may vote', () => {
    for (const last of ['accepted', 'briefed']) {
      const r = leader({ members: withLearner }, ['l'])
      r.change({ voters: ['a', 'b', 'c', 'l'] })
      r.from('l', promise(a1))
      if (last === 'briefed') r.from('l', accepted(a1, 0))
      r.confirm('l', { briefed: last !== 'briefed' })
      expect(sealed(r)).toBe(false)
      r.from('l', accepted(a1, 0))
      r.confirm('l')
      expect(sealed(r)).toBe(true)
    }
  })

  test('is not admitted during a transfer of leadership', () => {
    const r = leader()
    r.change(abcd)
    r.transfer('b')
    r.answering.set('d', {})
    r.until(999)
    expect(sealed(r)).toBe(false)
    r.until(1_000)
    expect(sealed(r)).toBe(true)
  })

  test.each([
    [0, 6_030],
    [1, 12_030],
  ])('that stops at entry %i is given up after %i ms', (decided, at) => {
    const r = leader({ paxos: { electionTimeoutMs: 600, promoteLagEntries: 0 } })
    r.commit([1, 1], ['b', 'c'])
    r.until(30)
    const call = r.change(abcd)
    r.answering.set('d', { decided })
    r.until(13_000)
    expect(r.outcome(call)).toEqual({ at, code: 'UNAVAILABLE', leader: 'a' })
    expect(r.outcome(r.change(ab))).toBeUndefined()
  })
})

test.each([
  [undefined, true],
  [{ prepare: 4, accept: 2 }, false],
  [{ prepare: 2, accept: 4 }, false],
])('with quorums of %j three of five voters are enough for a change: %s', (quorums, enough) => {
  const r = leader({ members: five, paxos: { quorums } })
  r.now += 1_000
  for (const id of ['b', 'c']) r.confirm(id)
  r.change({ voters: five.voters })
  expect(sealed(r)).toBe(enough)
  r.confirm('d')
  expect(sealed(r)).toBe(true)
})

describe('the call', () => {
  test('for the present members ends with a later round, and writes nothing', () => {
    const r = leader()
    r.tick()
    const call = r.change({ voters: ['c', 'b', 'a'] })
    r.from('b', heartbeatReply(a1, 2))
    expect(r.outcome(call)).toBeUndefined()
    r.confirm('b')
    expect(r.outcome(call)).toMatchObject({ done: true })
    expect(r.status).toMatchObject({ lastIndex: 0, membership: { version: 1 } })
  })

  test.each([
    ['confirms the members', 'UNAVAILABLE', abc],
    ['waits for a new voter', 'UNAVAILABLE', abcd],
    ['has proposed the stop-sign', 'OUTCOME_UNKNOWN', ab],
  ])('at a leader that is deposed while it %s ends with %s', (_what, code, target) => {
    const r = leader()
    const call = r.change(target)
    r.from('c', bare('nack', c2))
    expect(r.outcome(call)).toMatchObject({ code, leader: undefined })
    r.campaign()
    r.sync()
    r.from('b', promise(r.status.epoch))
    // Only a stop-sign in the log stands in the way of the next call.
    expect(r.outcome(r.change(abcd))?.code).toBe(target === ab ? 'CONFLICT' : undefined)
  })

  test('is not given up once the stop-sign is proposed, however long that takes', () => {
    const r = leader()
    const call = r.change(abcd)
    r.confirm('d')
    r.until(21_000)
    expect([r.outcome(call), r.status.lastIndex]).toEqual([undefined, 1])
  })

  test.each(['a', 'b'])('ends once the next configuration has the leader %s', (id) => {
    const r = leader()
    const call = r.change(ab)
    expect(r.status).toMatchObject({ role: 'leader', membership: { version: 1 } })
    decideSign(r)
    expect(r.sent('decide', 'b')).toMatchObject([{ config: 1, decided: 1 }])
    expect(r.sent('prepare')).toMatchObject([{ to: 'b', config: 2, accepted: 0, at: 0 }])
    r.sync()
    expect(r.outcome(call)).toBeUndefined()
    if (id === 'a') r.from('b', promise(r.status.epoch, { config: 2 }))
    else for (let n = 0; n < 2; n++) r.from('b', beat({ config: 2, ballot: ballot(3, 'b') }))
    expect(r.status.leader).toBe(id)
    expect(r.outcome(call)).toMatchObject({ done: true, membership: membershipOf(ab, 2) })
  })

  test('of a leader that removes itself ends when a successor reports a leader', () => {
    const r = leader()
    const call = r.change({ voters: ['b', 'c'] })
    decideSign(r)
    expect(r.sent('takeOver')).toMatchObject([{ to: 'b', config: 2 }])
    r.from('c', answerOf(1, { config: 2 }))
    r.until(250)
    r.from('c', answerOf(1, { config: 2, led: true }))
    r.until(5_000)
    expect(r.times('ask', 'c')).toEqual([0, 100, 200])
    expect(r.outcome(call)).toMatchObject({ at: 250, done: true })
    expect(r.status).toMatchObject({ role: 'learner', leader: undefined })
  })
})

describe('a stop-sign', () => {
  const sign = stopSign(1, b1, ab, 2)

  test('of an earlier leader is decided by the next, which takes no calls and is no leader to callers', () => {
    const r = follower()
    r.from('b', accept(b1, [0, 0], [sign]))
    expect(r.status.membership.version).toBe(1)
    r.campaign()
    r.sync()
    r.from('b', promise(r.status.epoch))
    expect(r.status).toMatchObject({ role: 'candidate', leader: undefined })
    expect(r.outcome(r.propose(1))).toMatchObject({ code: 'PROPOSAL_DROPPED' })
    expect(r.outcome(r.change(abcd))).toMatchObject({ code: 'CONFLICT' })
    decideSign(r)
    expect(r.status.membership).toEqual(membershipOf(ab, 2))
  })

  test('that a later ballot replaces changes nothing', () => {
    const r = follower()
    r.from('b', accept(b1, [0, 0], [sign]))
    r.from('c', pulled(c2, 0, 1, entriesOf(1, c2)))
    expect(r.status).toMatchObject({ commitIndex: 1, membership: membershipOf(abc) })
  })

  test.each([
    ['c', 'candidate'],
    ['x', 'follower'],
  ])('ends the lease, and lets %s make a voter a %s', (from, role) => {
    const r = follower()
    r.from('b', beat())
    const { persist } = r.from('b', accept(b1, [0, 0], [sign], { decided: 1 }))
    const stored = decode(hardStateCodec, persist?.hardState as Uint8Array)
    expect(stored).toMatchObject({ promised: b1, accepted: 0, decided: 1 })
    expect(r.sent('accepted')).toMatchObject([{ config: 1, index: 1 }])
    expect(r.core.wakeAt).toBeLessThanOrEqual(110)
    r.from(from, { type: 'takeOver', config: 2, ballot: b1 })
    expect(r.status.role).toBe(role)
  })

  test('makes a replica answer messages of the earlier configuration with its own', () => {
    const r = follower()
    r.from('b', pulled(b1, 0, 1, [sign], 2))
    const late: PaxosMessage = accept(c2, [1, b1], entriesOf(2, c2))
    r.clear().from('c', late)
    expect(r.sent()).toMatchObject([{ type: 'answer', to: 'c', config: 2, round: 0, decided: 1 }])
    expect(r.status).toMatchObject({ epoch: b1, lastIndex: 1 })
  })
})

test('the configuration is renewed for an empty voter once it is briefed and near, never for a learner', () => {
  const r = leader({ members: withLearner, paxos: { promoteLagEntries: 1 } })
  r.commit([1, 1, 1])
  r.confirm('l', { blank: true })
  r.confirm('c', { blank: true, briefed: false })
  r.confirm('c', { blank: true, decided: 1 })
  expect(sealed(r)).toBe(false)
  r.confirm('c', { blank: true, decided: 2 })
  decideSign(r)
  expect(r.status.membership).toEqual(membershipOf(withLearner, 2))
})

test('a renewal follows a transfer to a preferred voter that keeps failing', () => {
  const r = leader()
  r.answering.set('b', { priority: 2 })
  r.until(500)
  r.answering.set('c', { blank: true })
  r.until(11_500)
  expect(r.receivers('takeOver')).toContain('b')
  expect(sealed(r)).toBe(true)
})

test('a renewal waits for a change that a caller has begun', () => {
  const r = leader()
  const call = r.change(abcd)
  r.confirm('c', { blank: true })
  expect(sealed(r)).toBe(false)
  r.until(10_000)
  expect(r.outcome(call)).toMatchObject({ code: 'UNAVAILABLE' })
})

test('a removed voter that starts again announces the next configuration until that has a leader', () => {
  const sign = stopSign(1, b1, { voters: ['b', 'c'] }, 2)
  const epochs = [
    { from: 0, epoch: 0 },
    { from: 1, epoch: b1 },
  ]
  const log = { lastIndex: 1, epochs, tail: [sign], membershipEntries: [sign] }
  const r = new Recorded({ recovered: { hardState: hardState(b1, 0, 1), ...log } })
  r.until(250)
  r.from('b', answerOf(1, { config: 2, led: true, decided: 1 }))
  r.until(5_000)
  expect(r.sent('ask', 'c')).toMatchObject([100, 200].map((at) => ({ at, config: 2 })))
})

test('a leader that learns of a later configuration from a donor stops leading', () => {
  const r = leader()
  r.from('b', pulled(a1, 0, 1, entriesOf(1, a1)))
  expect(r.status).toMatchObject({ role: 'leader', lastIndex: 0 })
  r.from('b', pulled(a1, 0, 2, entriesOf(1, a1), 2))
  expect(r.status).toMatchObject({ role: 'follower', commitIndex: 1 })
})

test('a replica that is no member yet fetches what a heartbeat announces, and promises nothing', () => {
  const r = new Recorded({ members: { voters: ['b', 'c'] } })
  r.from('b', beat({ ballot: a1, decided: 2 }))
  expect(r.sent()).toMatchObject([
    { type: 'pull', to: 'b', first: 1 },
    { type: 'heartbeatReply', ballot: 0, decided: 0, afterPersist: true },
  ])
})

test('no entry follows a stop-sign, not even one for a state transfer', () => {
  const r = leader()
  r.change(ab)
  r.from('c', { type: 'refill', config: 1, ballot: a1, index: 1 })
  expect(r.status.lastIndex).toBe(1)
})
