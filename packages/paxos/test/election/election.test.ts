// Leader election and phase 1 at a single replica: when it polls its peers, prepares, promises and resigns.
import type { NodeId } from '@quorate/core'
import { decode } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import type { Answer, PaxosMessage, PaxosOptions, Prepare } from '../../src/index.ts'
import { ballotParts } from '../../src/index.ts'
import { hardStateCodec } from '../../src/state/hard-state.ts'
import {
  accept,
  accepted,
  ballot,
  entriesOf,
  hardState,
  promise,
  pulled,
} from '../edges/edge-bench.ts'
import {
  Recorded,
  a1,
  answerOf,
  b1,
  bare,
  beat,
  c2,
  candidate,
  five,
  follower,
  leader,
  prepare,
  withLearner,
} from '../support/recorded.ts'

/** The time of the first request for a leader. */
function asksAt(r: Recorded): number | undefined {
  r.until(7_000)
  return r.times('ask')[0]
}

function expectWithin(time: number | undefined, least: number, most: number): void {
  expect(time).toBeGreaterThanOrEqual(least)
  expect(time).toBeLessThanOrEqual(most)
}

const restarted = { recovered: { hardState: hardState(b1, b1, 0) } }

describe('the election timer', () => {
  test.each<[string, NodeId, PaxosMessage]>([
    ['a heartbeat', 'b', beat()],
    ['an accept message', 'b', accept(b1, [0, 0], entriesOf(1, b1))],
    ['a decide message', 'b', { type: 'decide', config: 1, ballot: b1, decided: 0 }],
    ['a promise to a candidate', 'c', prepare(c2)],
  ])('restarts with a full election timeout after %s', (_what, from, message) => {
    for (const electionTimeoutMs of [600, 3_000]) {
      const r = follower({ paxos: { electionTimeoutMs } })
      r.until(500)
      r.clear().from(from, message)
      expectWithin(asksAt(r), electionTimeoutMs, 1.2 * electionTimeoutMs)
    }
  })

  test('is not reset by messages from a leader with a smaller ballot', () => {
    const r = follower()
    r.from('c', prepare(c2))
    r.until(900)
    r.from('b', bare('nack', ballot(3, 'b')))
    r.from('b', beat())
    r.from('b', accept(b1, [0, 0], []))
    expectWithin(asksAt(r), 1_000, 1_200)
  })

  test('expires at different times at different replicas', () => {
    const times = [1, 2, 3, 4].map((seed) => asksAt(follower({ seed })))
    expect(new Set(times).size).toBe(4)
  })

  test('is short in a new group, but lasts a full timeout after a restart', () => {
    expectWithin(asksAt(new Recorded()), 0, 200)
    expectWithin(asksAt(new Recorded(restarted)), 1_000, 1_200)
  })

  test('expires within about one heartbeat interval after the leader resigns', () => {
    const r = follower()
    r.from('b', beat())
    r.from('b', beat({ happy: false }))
    expect(r.status.leader).toBeUndefined()
    expectWithin(asksAt(r), 10, 110)
  })

  test.each([
    ['after a heartbeat', true, 3_000, 3_200],
    ['after the leader resigns', false, 2_010, 2_110],
  ])('lasts two extra election timeouts on a draining host %s', (_what, happy, least, most) => {
    const r = follower()
    r.core.avoidLeading?.(true)
    r.from('b', beat({ happy }))
    expectWithin(asksAt(r), least, most)
  })

  test('waits five election timeouts at priority 0', () => {
    const paxos = { priority: 0, hibernateAfterMs: 0 }
    expectWithin(asksAt(new Recorded({ paxos })), 5_000, 5_200)
    const r = follower({ paxos })
    r.until(4_500)
    r.clear().from('b', beat())
    expectWithin(asksAt(r), 5_000, 5_200)
  })

  test('never makes a learner campaign', () => {
    const r = new Recorded({ members: { voters: ['b', 'c'], learners: ['a'] } })
    r.until(7_000)
    for (const { to, round } of r.sent('ask')) r.from(to, answerOf(round))
    for (let n = 0; n < 2; n++) r.from('b', bare('takeOver', ballot(1, 'a')))
    expect(r.receivers('ask').slice(0, 3)).toEqual(['b', 'c', 'b'])
    expect(r.sent('prepare')).toEqual([])
    expect(r.status.role).toBe('learner')
  })
})

describe('a voter without a leader', () => {
  test('polls the other voters at each heartbeat interval without raising its ballot', () => {
    const r = follower({ members: withLearner, paxos: { heartbeatIntervalMs: 40 } })
    r.now = r.core.wakeAt
    r.clear().until(90)
    expect(r.times('ask', 'c')).toEqual([0, 40, 80])
    expect(new Set(r.receivers('ask'))).toEqual(new Set(['b', 'c']))
    expect(r.status).toMatchObject({ role: 'follower', leader: undefined, epoch: b1 })
  })

  const all = { b: {}, c: {}, d: {}, e: {} }
  test.each<[string, number | undefined, Record<NodeId, Partial<Answer>>, PaxosOptions?]>([
    ['campaigns at once if all peers report no leader', 0, all],
    ['campaigns one poll later if only a quorum reports no leader', 100, { b: {}, c: {} }],
    ['does not campaign if fewer voters than a quorum respond', undefined, { b: {} }],
    [
      'does not count the response of a learner towards the quorum for a campaign',
      undefined,
      { b: {}, l: {} },
    ],
    [
      'does not count a response to an earlier poll towards the quorum for a campaign',
      undefined,
      { b: {}, c: { round: 0 } },
    ],
    [
      'does not campaign if a peer reports a leader that has a quorum',
      undefined,
      { ...all, e: { happy: true } },
    ],
    [
      'campaigns at once if a peer reports a leader that has no quorum',
      0,
      { ...all, e: { led: true } },
    ],
    ['campaigns at once even if a peer has a longer log', 0, { ...all, e: { decided: 9 } }],
    [
      'delays its campaign by an extra poll if a peer has a higher priority',
      200,
      { b: {}, c: { priority: 2 } },
    ],
    [
      'does not delay its campaign for a peer with the same priority',
      100,
      { b: {}, c: { priority: 2 } },
      { priority: 2 },
    ],
    [
      'does not campaign if three voters respond and the prepare quorum is four',
      undefined,
      { b: {}, c: {} },
      { quorums: { prepare: 4, accept: 2 } },
    ],
    [
      'does not campaign if three voters respond and the accept quorum is four',
      undefined,
      { b: {}, c: {} },
      { quorums: { prepare: 2, accept: 4 } },
    ],
  ])('%s', (_what, time, answers, paxos = {}) => {
    const r = new Recorded({ members: five, paxos })
    r.tick()
    r.clear()
    for (let round = 1; round <= 4; round++) {
      for (const [id, more] of Object.entries(answers)) r.from(id, answerOf(round, more))
      r.tick()
    }
    expect(r.times('prepare')[0]).toBe(time)
  })

  test('does not combine responses to different polls into a quorum', () => {
    const r = new Recorded({ members: five })
    for (const [at, id] of ['b', 'c', 'd', 'e'].entries()) {
      r.tick()
      r.from(id, answerOf(at + 1))
    }
    r.tick()
    expect(r.sent('prepare')).toEqual([])
  })

  test('defers to a higher-priority voter again each time a leader is lost', () => {
    for (const seen of [beat(), answerOf(2, { happy: true })]) {
      const r = follower()
      const round = (more: PaxosMessage[] = []): void => {
        r.tick()
        r.from('c', answerOf(r.sent('ask').at(-1)!.round, { priority: 2 }))
        for (const message of more) r.from('b', message)
      }
      round()
      round([seen])
      round([answerOf(3)])
      r.tick()
      expect(r.status.role).toBe('follower')
    }
  })

  test('stops polling when it hears from its leader again', () => {
    const r = follower()
    r.tick()
    r.from('b', accept(b1, [0, 0], []))
    for (const id of ['b', 'c']) r.from(id, answerOf(1))
    expect(r.status).toMatchObject({ role: 'follower', leader: 'b', epoch: b1 })
  })

  test.each<[string, PaxosMessage]>([
    ["a peer's poll", { type: 'ask', config: 1, ballot: ballot(7, 'c'), round: 1 }],
    ['a poll response', answerOf(0, { ballot: ballot(7, 'c') })],
    ['a refusal', bare('nack', ballot(7, 'c'))],
  ])('campaigns with a ballot one round above the ballot that it saw in %s', (_what, message) => {
    const r = new Recorded({ paxos: { priority: 42 } })
    r.from('c', message)
    expect(r.status.epoch).toBe(0)
    r.campaign()
    expect(ballotParts(r.status.epoch)).toEqual({ round: 8, priority: 42, rank: 0 })
  })

  test('is reported to the leader as disconnected by the peers that it polls', () => {
    const r = follower({ members: withLearner })
    for (const id of ['b', 'c', 'l']) r.from(id, { type: 'ask', config: 1, ballot: b1, round: 1 })
    for (r.now of [0, 1_999, 2_000]) r.from('b', beat())
    expect(r.sent('heartbeatReply').map(({ starved }) => starved)).toEqual([['c'], ['c'], []])
  })
})

test('a replica answers a pre-election poll without writing to disk', () => {
  const asked = (r: Recorded): unknown => {
    const { persist } = r.clear().from('c', { type: 'ask', config: 1, ballot: c2, round: 7 })
    expect(persist).toBeUndefined()
    return r.sent('answer', 'c')[0]
  }
  const r = follower({ paxos: { priority: 3 } }, 3, 2)
  r.now = 999
  const state = { round: 7, ballot: b1, happy: true, led: true, priority: 3, decided: 2 }
  expect(asked(r)).toMatchObject(state)
  r.now = 1_000
  r.core.avoidLeading?.(true)
  expect(asked(r)).toMatchObject({ happy: false, led: true, priority: 0 })
  r.core.avoidLeading?.(false)
  expect(asked(r)).toMatchObject({ priority: 3 })
  r.refill()
  expect(asked(r)).toMatchObject({ priority: 0 })
  expect(asked(new Recorded())).toMatchObject({ happy: false, led: false })
  expect(asked(candidate())).toMatchObject({ happy: true, led: false })
  expect(asked(leader())).toMatchObject({ happy: true, led: true })
})

describe('a proposer', () => {
  test('sends prepare only after its own promise is durable', () => {
    const r = follower({ members: withLearner }, 3, 2)
    r.campaign()
    const state = { accepted: b1, length: 3, decided: 2, transfer: false, afterPersist: true }
    expect(r.sent()).toMatchObject(['b', 'c'].map((to) => ({ type: 'prepare', to, ...state })))
    expect(r.status).toMatchObject({ role: 'candidate', leader: undefined })
  })

  test('resends prepare to silent voters until an election timeout has passed', () => {
    const r = candidate({ members: five })
    r.until(250)
    r.sync()
    r.from('b', promise(a1))
    r.until(1_249)
    expect(r.times('prepare', 'b')).toEqual([0])
    expect(r.times('prepare', 'c').slice(0, 3)).toEqual([0, 300, 400])
    expect(r.status.role).toBe('candidate')
    r.until(1_250)
    r.from('c', promise(a1))
    expect(r.status.role).toBe('follower')
    expectWithin(asksAt(r.clear()), 500, 1_500)
  })

  test('gives up if writing its own promise takes longer than an election timeout', () => {
    const r = candidate()
    r.until(1_000)
    for (const id of ['b', 'c']) r.from(id, promise(a1))
    r.sync()
    expect(r.status.role).toBe('follower')
  })

  test('does not count its own promise while only an earlier write is durable', () => {
    const r = follower()
    r.from('b', accept(b1, [0, 0], entriesOf(1, b1)))
    r.campaign()
    r.from('b', promise(r.status.epoch))
    r.step({ type: 'persisted', seq: r.seq - 1 })
    expect(r.status.role).toBe('candidate')
  })

  test('counts its own log towards a decision only after storing the log under the new ballot', () => {
    const r = follower({}, 1)
    r.campaign()
    r.sync()
    r.from('b', promise(r.status.epoch))
    r.from('b', accepted(r.status.epoch, 1))
    expect(r.status.commitIndex).toBe(0)
    r.sync()
    expect(r.status.commitIndex).toBe(1)
  })

  test('counts the promise of a voter with a damaged log only if an intact log is at least as long', () => {
    const roles = [2, 3].map((length) => {
      const r = follower({ members: five }, length)
      r.campaign()
      r.sync()
      r.from('b', promise(r.status.epoch))
      r.from('c', promise(r.status.epoch, { accepted: b1, floor: { accepted: b1, length: 3 } }))
      return r.status.role
    })
    expect(roles).toEqual(['candidate', 'leader'])
  })

  test.each([
    ['counts the promise of a voter with an empty disk under default quorums', undefined, 'leader'],
    [
      'does not count the promise of a voter with an empty disk if the accept quorum is one',
      { prepare: 2, accept: 1 },
      'candidate',
    ],
  ])('in a group of two %s', (_what, quorums, role) => {
    const r = candidate({ members: { voters: ['a', 'b'] }, paxos: { quorums } })
    r.sync()
    r.from('b', promise(a1, { blank: true }))
    expect(r.status.role).toBe(role)
  })

  test('that is the only voter never times out while waiting for its disk', () => {
    const r = new Recorded({ members: { voters: ['a'] } })
    r.until(5_000)
    r.sync()
    expect(r.status).toMatchObject({ role: 'leader', epoch: a1 })
  })

  test.each<[string, NodeId, PaxosMessage]>([
    ['from a learner', 'l', promise(a1)],
    ['from a non-member', 'x', promise(a1)],
    ['for another ballot', 'b', promise(a1 + 1)],
    ['for another configuration', 'b', promise(a1, { config: 2 })],
    ['whose decided index exceeds its log length', 'b', promise(a1, { decided: 1 })],
    ['with entries of a larger ballot', 'b', promise(a1, { entries: entriesOf(1, c2) })],
  ])('does not count a promise %s', (_what, from, message) => {
    const r = candidate({ members: withLearner })
    r.sync()
    r.from(from, message)
    expect(r.status.role).toBe('candidate')
    r.from('c', promise(a1))
    expect(r.status).toMatchObject({ role: 'leader', lastIndex: 0 })
  })

  test('adopts the longest log of the largest ballot', () => {
    const r = follower({ members: five }, 1)
    r.campaign()
    const { epoch } = r.status
    const log = (length: number, decided: number): PaxosMessage => {
      const entries = entriesOf(1, b1, b1, b1, b1).slice(0, length)
      return promise(epoch, { accepted: b1, length, decided, entries })
    }
    for (const [id, length, decided] of [
      ['b', 2, 2],
      ['c', 4, 0],
      ['d', 3, 1],
    ] as const) {
      r.from(id, log(length, decided))
    }
    expect(r.status.role).toBe('candidate')
    r.sync()
    expect(r.status).toMatchObject({ role: 'leader', lastIndex: 4, commitIndex: 2 })
  })

  test('fetches the adopted log in parts, and restarts its timeout for each part', () => {
    const r = follower()
    r.campaign()
    r.sync()
    const { epoch } = r.status
    r.from('c', promise(epoch, { accepted: b1, length: 3 }))
    r.until(900)
    expect(r.times('pull', 'c')).toEqual([0, 500])
    r.from('c', pulled(epoch, 0, 1, entriesOf(1, b1, b1)))
    expect(r.sent('pull').at(-1)).toMatchObject({ ballot: epoch, first: 3, last: 3 })
    r.until(1_899)
    r.from('b', pulled(epoch, 2, 1, entriesOf(3, b1)))
    r.from('c', pulled(b1, 2, 1, entriesOf(3, b1)))
    expect(r.status).toMatchObject({ role: 'candidate', lastIndex: 1, commitIndex: 1 })
    const { persist } = r.from('c', pulled(epoch, 2, 1, entriesOf(3, b1, b1)))
    expect(persist?.append.map(({ index }) => index)).toEqual([2, 3])
    expect(decode(hardStateCodec, persist?.hardState as Uint8Array).accepted).toBe(epoch)
    expect(r.status.role).toBe('leader')
  })

  test.each([
    ['campaigning', candidate],
    ['leading', leader],
  ])('that is %s steps down when a member reports a larger ballot', (_what, make) => {
    const r = make()
    const { role } = r.status
    r.from('x', bare('nack', c2))
    r.from('b', bare('nack', a1))
    expect(r.status.role).toBe(role)
    r.from('b', bare('nack', c2))
    expect(r.status).toMatchObject({ role: 'follower', leader: undefined, peers: [] })
    expectWithin(asksAt(r), 10, 110)
  })
})

describe('an acceptor', () => {
  test('stores its promise before it answers a prepare', () => {
    const r = follower({}, 3, 1)
    const { persist } = r.from('c', prepare(c2))
    const stored = decode(hardStateCodec, persist?.hardState as Uint8Array)
    expect(stored).toMatchObject({ promised: c2, accepted: b1, decided: 1 })
    expect(r.from('c', prepare(c2)).persist).toBeUndefined()
    const state = { to: 'c', ballot: c2, accepted: b1, length: 3, decided: 1, afterPersist: true }
    expect(r.sent()).toMatchObject([state, state])
    expect(r.status.leader).toBeUndefined()
  })

  test.each<PaxosMessage>([
    prepare(b1),
    accept(b1, [1, b1], entriesOf(2, b1), { decided: 1 }),
    beat({ decided: 1 }),
    { type: 'decide', config: 1, ballot: b1, decided: 1 },
    bare('takeOver', b1),
  ])('refuses a message of type $type whose ballot is below the promised ballot', (message) => {
    const r = follower({}, 1)
    r.from('c', message)
    r.from('a', message)
    expect(r.sent()).toEqual([])
    r.from('c', prepare(c2))
    r.clear().from('b', message)
    expect(r.sent()).toMatchObject([{ type: 'nack', to: 'b', ballot: c2 }])
    expect(r.status).toMatchObject({ role: 'follower', epoch: c2, lastIndex: 1, commitIndex: 0 })
  })

  test.each<[string, Partial<Prepare>, number[]]>([
    [
      "the entries after the proposer's decided index if the proposer's log has a smaller ballot",
      { accepted: 0, length: 9, decided: 1 },
      [2, 3],
    ],
    [
      'only the missing entry if the proposer has a shorter log of the same ballot',
      { accepted: b1, length: 3, decided: 1 },
      [4],
    ],
    [
      "the entries after the proposer's decided index if the proposer has decided fewer entries",
      { accepted: b1, length: 3, decided: 0 },
      [1, 2],
    ],
    ['no entries if the proposer has the same log', { accepted: b1, length: 4, decided: 1 }, []],
    [
      "no entries if the proposer's log has a larger ballot",
      { accepted: b1 + 1, length: 1, decided: 1 },
      [],
    ],
  ])('includes in its promise %s', (_what, standing, indexes) => {
    const r = follower({ limits: { messageBytesMax: 12 } }, 4, 1)
    r.from('c', prepare(c2, standing))
    expect(r.sent('promise')[0]?.entries.map(({ index }) => index)).toEqual(indexes)
  })

  test.each<[string, number, () => Recorded]>([
    ['in a new group', 0, () => new Recorded()],
    ['that has restarted', 1_000, () => new Recorded(restarted)],
    [
      'that has restarted with an election timeout of 600 ms',
      600,
      () => new Recorded({ ...restarted, paxos: short }),
    ],
    ['that has received a heartbeat', 1_000, () => granting()],
    [
      'with an election timeout of 600 ms that has received a heartbeat',
      600,
      () => granting(short),
    ],
    ['whose leader has resigned', 0, () => granting({}, 'b', b1)],
    [
      'that has received the resignation of an earlier leader',
      1_000,
      () => granting({}, 'b', ballot(0, 'b')),
    ],
    ['that has received a resignation from a non-leader', 1_000, () => granting({}, 'c', b1)],
    ['that is the leader and holds a lease', 900, () => leader()],
  ])('%s promises a new ballot after a wait of %i ms', (_when, ms, make) => {
    const r = make()
    const start = r.now
    for (const after of ms === 0 ? [0] : [ms - 1, ms]) {
      r.now = start + after
      r.from('c', prepare(c2))
    }
    expect(r.times('promise')).toEqual([ms])
  })

  const short = { electionTimeoutMs: 600 }

  function granting(paxos: PaxosOptions = {}, resigns?: NodeId, of = 0): Recorded {
    const r = follower({ paxos })
    r.from('b', beat())
    if (resigns !== undefined) r.from(resigns, beat({ happy: false, ballot: of }))
    return r
  }

  test('immediately promises a larger ballot if the proposer is the current lease holder', () => {
    const r = granting()
    r.from('b', prepare(ballot(2, 'b')))
    expect(r.status.epoch).toBe(ballot(2, 'b'))
  })

  test('answers a heartbeat only after its promise is durable', () => {
    const r = new Recorded({ paxos: { priority: 4 } })
    r.from('b', prepare(b1))
    r.from('b', beat({ round: 5 }))
    r.sync()
    r.from('b', beat({ round: 6 }))
    expect(r.sent('heartbeatReply')).toMatchObject([
      { round: 5, afterPersist: true, priority: 4 },
      { round: 6, afterPersist: false },
    ])
  })
})

describe('a leader', () => {
  test('sends a heartbeat at once, and then at each multiple of the heartbeat interval', () => {
    const r = candidate({ members: withLearner, paxos: { heartbeatIntervalMs: 50 } })
    r.sync()
    r.until(20)
    r.from('b', promise(a1))
    r.until(120)
    for (const id of ['b', 'c', 'l']) expect(r.times('heartbeat', id)).toEqual([20, 50, 100])
  })

  test.each([1_000, 600])('resigns %i ms after a quorum last answered', (electionTimeoutMs) => {
    const r = leader({ members: withLearner, paxos: { electionTimeoutMs } })
    r.until(500)
    for (const id of ['b', 'c']) r.answering.delete(id)
    r.until(3_000)
    const resigned = r.sent('heartbeat').filter(({ happy }) => !happy)
    const at = 500 + electionTimeoutMs
    expect(resigned).toMatchObject(['b', 'c', 'l'].map((to) => ({ to, at })))
    expect(r.status).toMatchObject({ role: 'follower', leader: undefined })
  })

  test('counts an acceptance, like a heartbeat response, as proof that a voter is reachable', () => {
    const r = leader()
    r.answering.clear()
    r.until(900)
    r.from('b', accepted(a1, 0))
    r.until(1_899)
    expect(r.status.role).toBe('leader')
  })

  test('resigns if its quorum depends on a voter that has lost its disk', () => {
    const r = leader({}, ['c'])
    r.answering.set('b', { blank: true, briefed: false })
    r.until(1_110)
    expect(r.sent('heartbeat').at(-1)).toMatchObject({ at: 1_000, happy: false })
    expectWithin(r.times('ask')[0], 1_010, 1_110)
  })

  test('is deposed by a heartbeat response with a larger ballot', () => {
    const r = leader()
    r.confirm('b', { ballot: c2 })
    expect(r.status.role).toBe('follower')
  })
})

describe('a transfer of leadership', () => {
  test('starts only once the target has the whole log', () => {
    const r = leader()
    r.commit([1], ['c'])
    const call = r.transfer('b')
    const dropped = { code: 'PROPOSAL_DROPPED', leader: 'a' }
    expect(r.outcome(r.propose(1))).toMatchObject(dropped)
    expect(r.outcome(r.change({ voters: ['a', 'b'] }))).toMatchObject(dropped)
    expect(r.outcome(r.transfer('c'))).toMatchObject({ code: 'CONFLICT' })
    r.from('c', accepted(a1, 1))
    r.confirm('c')
    expect(r.sent('takeOver')).toEqual([])
    r.from('b', accepted(a1, 1))
    expect(r.receivers('takeOver')).toEqual(['b'])
    r.from('b', prepare(b1, { accepted: a1, length: 1, transfer: true }))
    expect(r.outcome(call)).toBeUndefined()
    r.from('b', beat())
    expect(r.outcome(call)).toMatchObject({ done: true })
  })

  test('makes its target prepare at once, even if the target has granted a lease', () => {
    const r = follower({ paxos: { priority: 0 } })
    r.from('b', beat())
    r.from('b', bare('takeOver', b1))
    expect(r.sent('prepare')).toMatchObject([{ transfer: true }, { transfer: true }])
  })

  test('is abandoned after an election timeout, so that writes resume', () => {
    const r = leader()
    r.until(30)
    const call = r.transfer('b')
    r.until(1_100)
    expect(r.outcome(call)).toMatchObject({ at: 1_030, code: 'TIMEOUT' })
    expect(r.outcome(r.propose(1))).toBeUndefined()
  })

  test('fails if the former leader is elected again', () => {
    const r = leader()
    const call = r.transfer('b')
    r.from('b', bare('nack', b1))
    r.campaign()
    r.sync()
    r.from('c', promise(r.status.epoch))
    expect(r.outcome(call)).toMatchObject({ code: 'UNAVAILABLE', leader: 'a' })
  })

  test('is refused if the target is a learner, a non-member or a voter that lost its state', () => {
    const r = leader({ members: withLearner })
    r.confirm('c', { blank: true, briefed: false })
    for (const to of ['l', 'x', 'c']) {
      expect(r.outcome(r.transfer(to))).toMatchObject({ code: 'INVALID_ARGUMENT' })
    }
  })

  test('waits for a first acceptance from its target, even if the log is empty', () => {
    const r = leader({}, ['c'])
    r.transfer('c')
    r.from('c', promise(a1))
    expect(r.sent('takeOver')).toEqual([])
    r.from('c', accepted(a1, 0))
    expect(r.receivers('takeOver')).toEqual(['c'])
  })

  test.each([
    [
      'does not start automatically if no voter has a higher priority than the leader',
      3,
      false,
      [],
    ],
    [
      'starts automatically if a voter has a higher priority than the leader',
      4,
      false,
      [200, 10_200],
    ],
    [
      'starts automatically if the leader is draining, even if the target has a lower priority',
      1,
      true,
      [200, 10_200],
    ],
  ])('%s', (_what, priority, avoid, times) => {
    const r = leader({ paxos: { priority: 3, hibernateAfterMs: 0 } })
    r.answering.set('b', { priority: 0 }).set('c', { priority })
    r.until(100)
    r.core.avoidLeading?.(avoid)
    r.until(11_000)
    expect(r.times('takeOver', 'c')).toEqual(times)
    expect(r.times('takeOver', 'b')).toEqual([])
  })

  test.each([
    ['growing intervals', false, [10_000, 20_000]],
    ['a constant interval if that leader is draining', true, [10_000, 10_000, 10_000]],
  ])('away from a leader of priority 0 is retried at %s', (_what, avoid, pauses) => {
    const r = leader({ paxos: { priority: 0, hibernateAfterMs: 0 } })
    r.core.avoidLeading?.(avoid)
    r.until(31_000)
    const times = r.times('takeOver')
    expect(times.slice(1).map((time, n) => Math.round(time - times[n]!))).toEqual(pauses)
  })
})
