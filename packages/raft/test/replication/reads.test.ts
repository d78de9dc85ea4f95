// The conditions, indexes, deadlines and limits of reads in each mode, at a leader and at a follower.
import { describe, expect, test } from 'vitest'
import type { ReadMode } from '@quorate/core'
import type { Call } from '../support/driven.ts'
import { abc, Driven, follower, heartbeat, leader } from '../support/driven.ts'

const confirmedModes: ReadMode[] = ['quorum', 'lease', { maxStalenessMs: 1_000_000 }]

const outcomes = (...calls: readonly Call[]): unknown[] => calls.map(({ outcome }) => outcome)

test('a local read passes at what is applied, also at a witness and without a leader', () => {
  for (const a of [follower(), follower({ members: { ...abc, witnesses: ['a'] } })]) {
    a.step({ type: 'applied', index: 2 })
    expect(a.read('local').outcome).toBe(2)
    expect(a.status).toMatchObject({ appliedIndex: 2, commitIndex: 3 })
    expect(a.take('read')).toEqual([])
  }
  expect(new Driven().read('local').outcome).toBe(0)
})

test.each(confirmedModes)('a witness refuses %j and names the leader', (mode) => {
  const a = follower({ members: { ...abc, witnesses: ['a'] } })
  expect(a.read(mode)).toEqual({ outcome: 'NOT_SUPPORTED', leader: 'b' })
})

describe('at a leader', () => {
  test.each([
    [undefined, 900],
    [0, 1_000],
    [0.5, 500],
  ])('a lease with a drift of %s lasts %d ms', (clockDriftMax, ms) => {
    const a = leader({ options: { clockDriftMax } })
    a.runTo(600)
    a.answering = []
    a.runTo(600 + ms - 1)
    expect(outcomes(...confirmedModes.map((mode) => a.read(mode)))).toEqual([undefined, 1, 1])
    a.now += 1
    expect(confirmedModes.map((mode) => a.read(mode))).toEqual([{}, {}, {}])
  })

  test('there is no lease without checkQuorum, and no proof of freshness', () => {
    const a = leader({ options: { checkQuorum: false } })
    a.runTo(800)
    expect(a.take('heartbeat').filter(({ echo }) => echo !== 0)).toEqual([])
    const read = a.read('lease')
    expect(read).toEqual({})
    a.answer('b')
    expect(read.outcome).toBe(1)
  })

  test('freshness is proved only during the lease, and not to a witness', () => {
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

  test('a heartbeat names the commit index, and how much of it the peer has', () => {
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

  test('no read passes, and no freshness is proved, before an entry of its term commits', () => {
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

  test('an answer to a round that has not begun confirms nothing', () => {
    const a = leader()
    a.reports = { b: { round: 2 } }
    const read = a.read('quorum')
    a.answer('b')
    expect(read).toEqual({})
  })

  test('reads share a round once two are in flight, and do not wait for the next heartbeat', () => {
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

  test('the only voter confirms a read itself', () => {
    const a = leader({ members: { voters: ['a'], learners: ['l'] } })
    expect([a.read('quorum').outcome, a.take('heartbeat')]).toEqual([1, []])
  })

  test("a follower's read is answered by the lease only if it allows that", () => {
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

  test('a follower gets the commit index with the answer, though later entries wait', () => {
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

  test('reads of a learner are answered, those of a witness or a stranger are not', () => {
    const a = leader({ members: { ...abc, witnesses: ['c'], learners: ['l'] } })
    for (const from of ['c', 'l', 'x'])
      a.from(from, { type: 'read', term: 1, token: 1, lease: true })
    a.settle()
    expect(a.take('readReply').map(({ to }) => to)).toEqual(['l'])
  })

  test('reads of followers count for pendingCallsMax, and expire without a rejection', () => {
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

  test('its own reads go to the next leader with their deadline, those of others do not', () => {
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
])('at %s', (_name, make, named) => {
  test.each([
    [undefined, 10_000],
    [250, 250],
  ])('a read with a timeout of %s is rejected after %d ms', (readTimeoutMs, ms) => {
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

  test('pendingCallsMax reads wait, and those that ended leave room', () => {
    const a = make({ limits: { pendingCallsMax: 2 }, options: { readTimeoutMs: 50 } })
    for (let turn = 0; turn < 2; turn++) {
      const reads = [a.read('quorum'), a.read('lease'), a.read('quorum'), a.read('local')]
      expect(outcomes(...reads)).toEqual([undefined, undefined, 'LIMIT_EXCEEDED', 0])
      a.answering = []
      a.runTo(a.now + 50)
    }
  })
})

describe('at a follower', () => {
  test.each(confirmedModes)('%j passes once, at the index that the leader names', (mode) => {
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
  })

  test('each request is repeated three heartbeat intervals after it was sent', () => {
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

  test('a read waits for a leader, and is sent as soon as there is one', () => {
    const a = new Driven()
    const read = a.read('quorum')
    a.runTo(400)
    expect([read, a.take('read')]).toEqual([{}, []])
    a.from('c', heartbeat())
    a.runTo(400)
    expect(a.take('read')).toMatchObject([{ to: 'c' }])
  })

  test('a read without any leader is rejected on time', () => {
    const a = new Driven({ options: { readTimeoutMs: 250 } })
    const read = a.read('quorum')
    a.runTo(250)
    expect(read).toEqual({ outcome: 'NO_QUORUM', leader: undefined })
  })

  test('a read is answered by the replica itself once it leads', () => {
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

  test('staleness counts from the answer that was echoed, up to the commit index of the leader', () => {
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

  test('an echo that is late or unknown makes nothing fresher', () => {
    const a = follower()
    const [first, second] = [stampAt(a, 100), stampAt(a, 200)]
    stampAt(a, 300, second, 7)
    stampAt(a, 400, first, 4)
    stampAt(a, 500, second + 1_000, 9)
    expect(a.read({ maxStalenessMs: 300 }).outcome).toBe(7)
    expect(a.read({ maxStalenessMs: 299 })).toEqual({})
  })

  test('answers that were never echoed are forgotten', () => {
    const a = follower()
    const stamp = stampAt(a, 1)
    for (let time = 2; time < 200; time++) stampAt(a, time)
    stampAt(a, 200, stamp)
    expect(a.read({ maxStalenessMs: 1_000_000 })).toEqual({})
  })
})
