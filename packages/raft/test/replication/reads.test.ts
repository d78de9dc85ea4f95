// The conditions, indexes, deadlines and limits of reads in each mode, at a leader and at a follower.
import { describe, expect, test } from 'vitest'
import type { ReadMode } from '@quorate/core'
import type { Call } from '../support/driven.ts'
import { abc, Driven, follower, heartbeat, leader } from '../support/driven.ts'

const confirmedModes: ReadMode[] = ['quorum', 'lease', { maxStalenessMs: 1_000_000 }]

const namedModes: [string, ReadMode][] = confirmedModes.map((mode) => [
  typeof mode === 'string' ? mode : 'bounded-staleness',
  mode,
])

const outcomes = (...calls: readonly Call[]): unknown[] => calls.map(({ outcome }) => outcome)

test('a local read is served at the applied index, even at a witness or without a leader', () => {
  for (const a of [follower(), follower({ members: { ...abc, witnesses: ['a'] } })]) {
    a.step({ type: 'applied', index: 2 })
    expect(a.read('local').outcome).toBe(2)
    expect(a.status).toMatchObject({ appliedIndex: 2, commitIndex: 3 })
    expect(a.take('read')).toEqual([])
  }
  expect(new Driven().read('local').outcome).toBe(0)
})

test.each(namedModes)('a witness refuses a %s read and names the leader', (_name, mode) => {
  const a = follower({ members: { ...abc, witnesses: ['a'] } })
  expect(a.read(mode)).toEqual({ outcome: 'NOT_SUPPORTED', leader: 'b' })
})

describe('at a leader,', () => {
  test.each([
    ['90 percent of the election timeout by default', undefined, 900],
    ['the whole election timeout if clockDriftMax is 0', 0, 1_000],
    ['half the election timeout if clockDriftMax is 0.5', 0.5, 500],
  ])('the lease lasts %s', (_name, clockDriftMax, ms) => {
    const a = leader({ options: { clockDriftMax } })
    a.runTo(600)
    a.answering = []
    a.runTo(600 + ms - 1)
    expect(outcomes(...confirmedModes.map((mode) => a.read(mode)))).toEqual([undefined, 1, 1])
    a.now += 1
    expect(confirmedModes.map((mode) => a.read(mode))).toEqual([{}, {}, {}])
  })

  test('without checkQuorum, a lease read needs a heartbeat round', () => {
    const a = leader({ options: { checkQuorum: false } })
    a.runTo(800)
    expect(a.take('heartbeat').filter(({ echo }) => echo !== 0)).toEqual([])
    const read = a.read('lease')
    expect(read).toEqual({})
    a.answer('b')
    expect(read.outcome).toBe(1)
  })

  test('heartbeats allow followers to serve bounded-staleness reads only while the lease is valid', () => {
    const a = leader({ members: { ...abc, witnesses: ['c'] } })
    a.runTo(600)
    a.answering = []
    const echoes = [1_400, 1_500].map((time) => {
      a.runTo(time)
      return a.take('heartbeat').slice(-2)
    })
    expect(echoes).toMatchObject([
      [{ echo: 101 }, { echo: 0 }],
      [{ echo: 0 }, { echo: 0 }],
    ])
  })

  test("a heartbeat carries both the full commit index and the commit index capped at the peer's log", () => {
    const a = leader()
    a.answering = ['b']
    a.propose(1, 1)
    a.settle()
    a.propose(1)
    a.runTo(600)
    expect(a.take('heartbeat')).toMatchObject([
      { to: 'b', commit: 3, leaderCommit: 3 },
      { to: 'c', commit: 1, leaderCommit: 3 },
    ])
  })

  test('no read is confirmed until an entry of the current term commits', () => {
    const a = new Driven()
    a.win()
    a.forget()
    for (const time of [600, 700]) {
      a.runTo(time)
      a.answer('b')
      expect(a.take('heartbeat', 'b')).toMatchObject([{ echo: 0 }])
      a.forget()
    }
    const reads = confirmedModes.map((mode) => a.read(mode))
    expect(reads).toEqual([{}, {}, {}])
    a.answering = ['b']
    a.runTo(800)
    expect(outcomes(...reads)).toEqual([1, 1, 1])
  })

  test('a read is confirmed by voters, not by learners or a peer that lost its state', () => {
    const a = leader({ members: { ...abc, learners: ['l', 'm'] } })
    a.reports = { c: { blank: 7 } }
    const read = a.read('quorum')
    for (const peer of ['l', 'm', 'c']) a.answer(peer)
    expect(read).toEqual({})
    a.answer('b')
    expect(read.outcome).toBe(1)
  })

  test('a response confirms no read if it names a heartbeat round that has not begun', () => {
    const a = leader()
    a.reports = { b: { round: 2 } }
    const read = a.read('quorum')
    a.answer('b')
    expect(read).toEqual({})
  })

  test('new reads share one heartbeat round while two rounds are already in flight', () => {
    const a = leader()
    const reads = Array.from({ length: 5 }, () => a.read('quorum'))
    expect(a.take('heartbeat', 'b')).toHaveLength(2)
    const passed = [1, 2, 3].map(() => {
      a.answer('b', 1)
      return reads.filter(({ outcome }) => outcome === 1).length
    })
    expect(passed).toEqual([1, 2, 5])
    expect(a.take('heartbeat', 'b')).toHaveLength(1)
  })

  test('a read needs no heartbeat round if there is no other voter', () => {
    const a = leader({ members: { voters: ['a'], learners: ['l'] } })
    expect([a.read('quorum').outcome, a.take('heartbeat')]).toEqual([1, []])
  })

  test("a follower's read skips the heartbeat round only if the follower asks for a lease read", () => {
    const a = leader()
    a.runTo(600)
    a.from('b', { type: 'read', term: 1, token: 7, lease: false })
    // Its term does not matter: the answer has the current one.
    a.from('b', { type: 'read', term: 0, token: 8, lease: true })
    expect(a.take('readReply')).toEqual([
      { type: 'readReply', to: 'b', term: 1, token: 8, index: 1 },
    ])
    a.answer('c')
    expect(a.take('readReply')).toMatchObject([{ to: 'b', token: 7, index: 1 }])
  })

  test("the commit index is sent along with the response to a follower's read", () => {
    const a = leader()
    a.runTo(600)
    a.propose(1)
    a.propose(1)
    a.sync()
    a.answer('b', 1)
    a.from('b', { type: 'read', term: 1, token: 7, lease: true })
    expect(a.take('readReply')).toMatchObject([{ index: 2 }])
    expect(a.take('commit')).toMatchObject([{ to: 'b', commit: 2 }])
  })

  test('reads from a learner are answered, but reads from a witness or a non-member are not', () => {
    const a = leader({ members: { ...abc, witnesses: ['c'], learners: ['l'] } })
    for (const from of ['c', 'l', 'x'])
      a.from(from, { type: 'read', term: 1, token: 1, lease: true })
    a.settle()
    expect(a.take('readReply').map(({ to }) => to)).toEqual(['l'])
  })

  test('reads from followers count towards pendingCallsMax until they expire', () => {
    const options = { readTimeoutMs: 250 }
    const a = leader({ limits: { pendingCallsMax: 2 }, options })
    const ask = (tokens: readonly number[]): void => {
      for (const token of tokens) a.from('b', { type: 'read', term: 1, token, lease: false })
    }
    a.answering = []
    ask([71, 72])
    a.runTo(749)
    expect(a.read('quorum').outcome).toBe('LIMIT_EXCEEDED')
    a.runTo(750)
    ask([73, 74, 75])
    a.answering = ['b']
    a.settle()
    expect(a.take('readReply').map(({ token }) => token)).toEqual([73, 74])
  })

  test('pending reads are forwarded to the new leader when leadership is lost', () => {
    const a = leader({ options: { readTimeoutMs: 450 } })
    a.answering = []
    const [first, second] = [a.read('quorum'), a.read('quorum')]
    a.from('c', { type: 'read', term: 1, token: 9, lease: false })
    a.runTo(550)
    a.from('b', heartbeat({ term: 2 }))
    a.runTo(550)
    const asked = a.take('read')
    const request = { to: 'b', term: 2, lease: false }
    expect(asked).toMatchObject([request, request])
    a.from('b', { type: 'readReply', term: 2, token: asked[0]?.token ?? 0, index: 8 })
    a.runTo(949)
    expect(outcomes(first, second)).toEqual([8, undefined])
    a.runTo(950)
    expect(second).toEqual({ outcome: 'NO_QUORUM', leader: 'b' })
  })
})

describe.each([
  ['a leader', leader, 'a'],
  ['a follower', follower, 'b'],
])('at %s,', (_name, make, named) => {
  test.each([
    ['ten seconds by default', undefined, 10_000],
    ['the configured readTimeoutMs', 250, 250],
  ])('an unconfirmed read fails with NO_QUORUM after %s', (_name, readTimeoutMs, ms) => {
    const a = make({ options: { readTimeoutMs, electionTimeoutMs: 60_000 } })
    a.answering = []
    const start = a.now + 7
    a.runTo(start)
    const first = a.read('quorum')
    a.runTo(start + 1)
    const second = a.read('quorum')
    a.runTo(start + ms - 1)
    expect(first).toEqual({})
    a.runTo(start + ms)
    expect([first, second]).toEqual([{ outcome: 'NO_QUORUM', leader: named }, {}])
    a.runTo(start + ms + 1)
    expect(second.outcome).toBe('NO_QUORUM')
  })

  test('at most pendingCallsMax reads can be pending at a time', () => {
    const a = make({ limits: { pendingCallsMax: 2 }, options: { readTimeoutMs: 50 } })
    for (let turn = 0; turn < 2; turn++) {
      const reads = [a.read('quorum'), a.read('lease'), a.read('quorum'), a.read('local')]
      expect(outcomes(...reads)).toEqual([undefined, undefined, 'LIMIT_EXCEEDED', 0])
      a.answering = []
      a.runTo(a.now + 50)
    }
  })
})

describe('at a follower,', () => {
  test.each(namedModes)(
    'a %s read is served once, at the index that the leader returns',
    (_name, mode) => {
      const a = follower()
      const read = a.read(mode)
      const asked = a.take('read')
      expect(asked).toMatchObject([{ to: 'b', term: 1, lease: mode !== 'quorum' }])
      const token = asked[0]?.token ?? 0
      a.from('b', { type: 'readReply', term: 1, token: token + 1, index: 4 })
      a.from('b', { type: 'readReply', term: 0, token, index: 5 })
      a.from('b', { type: 'readReply', term: 1, token, index: 9 })
      a.from('b', { type: 'readReply', term: 1, token, index: 10 })
      a.runTo(1_000)
      expect([read.outcome, a.take('read')]).toEqual([9, []])
    },
  )

  test('each read request is retried three heartbeat intervals after it was sent', () => {
    const a = follower({ options: { heartbeatIntervalMs: 50 } })
    a.read('quorum')
    a.runTo(20)
    a.read('lease')
    a.forget()
    const repeated = [149, 150, 169, 170, 299, 300].map((time) => {
      a.runTo(time)
      return a.take('read').map(({ lease }) => lease)
    })
    expect(repeated).toEqual([[], [false], [], [true], [], [false]])
  })

  test('a waiting read is forwarded as soon as a leader is known', () => {
    const a = new Driven()
    const read = a.read('quorum')
    a.runTo(400)
    expect([read, a.take('read')]).toEqual([{}, []])
    a.from('c', heartbeat())
    a.runTo(400)
    expect(a.take('read')).toMatchObject([{ to: 'c' }])
  })

  test('a read is rejected after readTimeoutMs if there is no leader', () => {
    const a = new Driven({ options: { readTimeoutMs: 250 } })
    const read = a.read('quorum')
    a.runTo(250)
    expect(read).toEqual({ outcome: 'NO_QUORUM', leader: undefined })
  })

  test('a pending read completes when that follower becomes the leader', () => {
    const a = new Driven()
    const read = a.read('quorum')
    a.win()
    a.answering = ['b']
    a.settle()
    expect(read.outcome).toBe(1)
    a.runTo(11_000)
  })

  /** Answers a heartbeat at a time; returns the stamp of the answer. */
  function stampAt(a: Driven, time: number, echo = 0, leaderCommit = 3): number {
    a.runTo(time)
    a.from('b', heartbeat({ echo, commit: 3, leaderCommit }))
    return a.take('heartbeatReply')[0]?.stamp ?? 0
  }

  test('a read with maxStalenessMs measures staleness from the last heartbeat response that the leader confirmed', () => {
    const a = follower()
    const stamp = stampAt(a, 100)
    stampAt(a, 200)
    expect(a.read({ maxStalenessMs: 1_000_000 })).toEqual({})
    stampAt(a, 300, stamp, 7)
    a.runTo(350)
    expect(a.read({ maxStalenessMs: 250 }).outcome).toBe(7)
    const others: ReadMode[] = [{ maxStalenessMs: 249 }, { maxStalenessMs: 0 }, 'lease', 'quorum']
    expect(others.map((mode) => a.read(mode))).toEqual([{}, {}, {}, {}])
  })

  test('measured staleness is not reduced when the leader confirms an older or unknown heartbeat response', () => {
    const a = follower()
    const [first, second] = [stampAt(a, 100), stampAt(a, 200)]
    stampAt(a, 300, second, 7)
    stampAt(a, 400, first, 4)
    stampAt(a, 500, second + 1_000, 9)
    expect(a.read({ maxStalenessMs: 300 }).outcome).toBe(7)
    expect(a.read({ maxStalenessMs: 299 })).toEqual({})
  })

  test('bounded-staleness reads stay blocked when the leader confirms only a very old heartbeat response', () => {
    const a = follower()
    const stamp = stampAt(a, 1)
    for (let time = 2; time < 200; time++) stampAt(a, time)
    stampAt(a, 200, stamp)
    expect(a.read({ maxStalenessMs: 1_000_000 })).toEqual({})
  })
})
