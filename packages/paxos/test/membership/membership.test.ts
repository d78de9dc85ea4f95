// Membership changes at a single replica: when the leader proposes the stop-sign, and what the call returns.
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

test.each<[string, MembershipTarget, number | undefined, string | undefined]>([
  ['accepts a membership change that expects the current version', ab, 1, undefined],
  ['refuses a membership change that expects an earlier version', ab, 0, 'CONFLICT'],
  ['refuses a membership change that expects a later version', ab, 2, 'CONFLICT'],
  [
    'refuses a membership change that expects a wrong version, even if the members stay the same',
    abc,
    2,
    'CONFLICT',
  ],
  [
    'refuses a membership change that leaves no voters',
    { voters: [] },
    undefined,
    'INVALID_MEMBERSHIP',
  ],
  [
    'refuses a membership change that lists a member as both voter and learner',
    { voters: ['a'], learners: ['a'] },
    undefined,
    'INVALID_MEMBERSHIP',
  ],
  [
    'accepts a membership change to exactly membersMax members',
    { ...ab, learners: ['k', 'l'] },
    undefined,
    undefined,
  ],
  [
    'refuses a membership change to more than membersMax members',
    { ...ab, learners: ['k', 'l', 'm'] },
    undefined,
    'INVALID_MEMBERSHIP',
  ],
])('a leader %s', (_what, target, version, code) => {
  const r = leader({ limits: { membersMax: 4 } })
  expect(r.outcome(r.change(target, version))?.code).toBe(code)
  expect(sealed(r)).toBe(code === undefined)
})

describe('a new voter', () => {
  test.each([
    ['it lags by at most 1,024 entries by default', {}, 1_024],
    ['it lags by at most 3 entries if promoteLagEntries is 3', { promoteLagEntries: 3 }, 3],
    ['it has all entries if promoteLagEntries is 0', { promoteLagEntries: 0 }, 0],
  ])('is added once %s', (_what, paxos, lag) => {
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

  test('is added only after confirming that it has forgotten no earlier votes', () => {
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

  test('that was a learner is promoted only after catching up and confirming that it forgot no votes', () => {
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

  test('is not added during a leadership transfer', () => {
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
    [
      'makes no progress causes the membership change to fail after ten election timeouts',
      0,
      6_030,
    ],
    [
      'stalls after some progress causes the membership change to fail after twenty election timeouts',
      1,
      12_030,
    ],
  ])('that %s', (_what, decided, at) => {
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
  ['once three of five voters respond under default quorums', undefined, true],
  ['only once four voters respond if the prepare quorum is four', { prepare: 4, accept: 2 }, false],
  ['only once four voters respond if the accept quorum is four', { prepare: 2, accept: 4 }, false],
])('a leader proposes a stop-sign %s', (_what, quorums, enough) => {
  const r = leader({ members: five, paxos: { quorums } })
  r.now += 1_000
  for (const id of ['b', 'c']) r.confirm(id)
  r.change({ voters: five.voters })
  expect(sealed(r)).toBe(enough)
  r.confirm('d')
  expect(sealed(r)).toBe(true)
})

describe('a changeMembership call', () => {
  test('that requests the current members completes without writing an entry', () => {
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
    ['confirming an unchanged membership', 'UNAVAILABLE', abc],
    ['waiting for a new voter', 'UNAVAILABLE', abcd],
    ['waiting for the stop-sign to be decided', 'OUTCOME_UNKNOWN', ab],
  ])('whose leader is deposed while %s fails with %s', (_what, code, target) => {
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

  test('never times out once the stop-sign is proposed', () => {
    const r = leader()
    const call = r.change(abcd)
    r.confirm('d')
    r.until(21_000)
    expect([r.outcome(call), r.status.lastIndex]).toEqual([undefined, 1])
  })

  test.each([
    ['the former leader', 'a'],
    ['another voter', 'b'],
  ])('completes once %s leads the next configuration', (_what, id) => {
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

  test('that removes the leader completes once a remaining voter reports a new leader', () => {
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

  test('adopted by a new leader blocks proposals and membership changes until it is decided', () => {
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

  test('does not change the membership if an entry of a later ballot replaces it', () => {
    const r = follower()
    r.from('b', accept(b1, [0, 0], [sign]))
    r.from('c', pulled(c2, 0, 1, entriesOf(1, c2)))
    expect(r.status).toMatchObject({ commitIndex: 1, membership: membershipOf(abc) })
  })

  test.each([
    ['lets a replica campaign at once at the request of a member', 'c', 'candidate'],
    ['does not let a replica campaign at the request of a non-member', 'x', 'follower'],
  ])('that is decided %s', (_what, from, role) => {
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

  test('that is decided makes a replica answer outdated messages with the new configuration number', () => {
    const r = follower()
    r.from('b', pulled(b1, 0, 1, [sign], 2))
    const late: PaxosMessage = accept(c2, [1, b1], entriesOf(2, c2))
    r.clear().from('c', late)
    expect(r.sent()).toMatchObject([{ type: 'answer', to: 'c', config: 2, round: 0, decided: 1 }])
    expect(r.status).toMatchObject({ epoch: b1, lastIndex: 1 })
  })
})

test('a voter that has lost its disk regains its vote through a stop-sign once it has nearly caught up', () => {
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

test('a leader still appends the stop-sign that readmits a voter after a disk loss, even if leadership transfers keep failing', () => {
  const r = leader()
  r.answering.set('b', { priority: 2 })
  r.until(500)
  r.answering.set('c', { blank: true })
  r.until(11_500)
  expect(r.receivers('takeOver')).toContain('b')
  expect(sealed(r)).toBe(true)
})

test('a voter that has lost its disk does not regain its vote during another membership change', () => {
  const r = leader()
  const call = r.change(abcd)
  r.confirm('c', { blank: true })
  expect(sealed(r)).toBe(false)
  r.until(10_000)
  expect(r.outcome(call)).toMatchObject({ code: 'UNAVAILABLE' })
})

test('a removed voter that restarts keeps announcing the next configuration until a leader is elected', () => {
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

test('a leader steps down when fetched entries show that a later configuration has begun', () => {
  const r = leader()
  r.from('b', pulled(a1, 0, 1, entriesOf(1, a1)))
  expect(r.status).toMatchObject({ role: 'leader', lastIndex: 0 })
  r.from('b', pulled(a1, 0, 2, entriesOf(1, a1), 2))
  expect(r.status).toMatchObject({ role: 'follower', commitIndex: 1 })
})

test('a replica that is not yet a member fetches decided entries but makes no promise', () => {
  const r = new Recorded({ members: { voters: ['b', 'c'] } })
  r.from('b', beat({ ballot: a1, decided: 2 }))
  expect(r.sent()).toMatchObject([
    { type: 'pull', to: 'b', first: 1 },
    { type: 'heartbeatReply', ballot: 0, decided: 0, afterPersist: true },
  ])
})

test('a leader appends no entry after a stop-sign, even if a peer requests a newer snapshot', () => {
  const r = leader()
  r.change(ab)
  r.from('c', { type: 'refill', config: 1, ballot: a1, index: 1 })
  expect(r.status.lastIndex).toBe(1)
})
