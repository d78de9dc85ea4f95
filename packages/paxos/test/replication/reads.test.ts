// Reads at a single replica, in each mode and role, and hibernation of an idle group.
import type { NodeId, ReadMode } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import type { PaxosMessage, PaxosOptions } from '../../src/index.ts'
import {
  abc,
  accept,
  accepted,
  entriesOf,
  hardState,
  heartbeatReply,
  promise,
} from '../edges/edge-bench.ts'
import {
  Recorded,
  a1,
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

const request = (token: number, lease = false): PaxosMessage => {
  return { type: 'read', config: 1, ballot: a1, token, lease }
}

/** The leader answers the latest request. */
function reply(r: Recorded, index: number): void {
  const { to, token, ballot } = r.sent('read').at(-1)!
  r.from(to, { type: 'readReply', config: 1, ballot, token, index })
}

/** A voter answers the latest inspection. */
function show(r: Recorded, from: NodeId, length: number, blank = false): void {
  const { token } = r.sent('inspect').at(-1)!
  r.from(from, { type: 'inspected', config: 1, ballot: b1, token, length, blank })
}

const roles: Readonly<Record<string, (paxos: PaxosOptions, pendingCallsMax?: number) => Recorded>> =
  {
    'a leader': (paxos, pendingCallsMax = 9) => leader({ paxos, limits: { pendingCallsMax } }),
    'a follower': (paxos, pendingCallsMax = 9) => follower({ paxos, limits: { pendingCallsMax } }),
    'a follower with leaderless reads': (paxos, pendingCallsMax = 9) =>
      follower({ paxos: { ...paxos, quorumReads: true }, limits: { pendingCallsMax } }),
  }

describe.each(Object.entries(roles))('%s', (role, make) => {
  const known = role === 'a leader' ? 'a' : 'b'

  test.each([
    ['the configured readTimeoutMs', { readTimeoutMs: 425 }, 425, known],
    ['10 seconds by default', {}, 10_000, undefined],
  ])('rejects an unanswered read after %s', (_what, paxos, ms, named) => {
    const r = make(paxos)
    r.answering.clear()
    const first = r.read()
    r.until(7)
    const second = r.read()
    r.until(ms + 100)
    expect(r.outcome(first)).toEqual({ at: ms, code: 'NO_QUORUM', leader: named })
    expect(r.outcome(second)).toMatchObject({ at: ms + 7, code: 'NO_QUORUM' })
  })

  test('refuses a read while pendingCallsMax reads are waiting', () => {
    const r = make({ readTimeoutMs: 50 }, 2)
    for (let n = 0; n < 2; n++) {
      const outcomes = [r.read(), r.read(), r.read(), r.read('local')].map((id) => r.outcome(id))
      const refused = { code: 'LIMIT_EXCEEDED', leader: known }
      expect(outcomes).toMatchObject([undefined, undefined, refused, { index: 0 }])
      r.answering.clear()
      r.clear().until(50)
    }
  })
})

test('a local read completes immediately at the applied index, even if more entries are decided', () => {
  const r = follower({}, 3, 2)
  r.step({ type: 'applied', index: 1 })
  expect(r.outcome(r.read('local'))).toEqual({ at: 0, index: 1 })
  expect(r.sent()).toEqual([])
})

describe('a leader', () => {
  test('confirms a quorum read only with a heartbeat round that began after the read', () => {
    const r = leader()
    r.commit([1])
    r.propose(1)
    const read = r.read()
    const { round } = r.sent('heartbeat')[0]!
    r.from('b', heartbeatReply(a1, round - 1))
    r.from('b', heartbeatReply(a1, round + 1))
    r.from('b', heartbeatReply(0, round))
    r.from('c', heartbeatReply(a1, round, { blank: true, briefed: false }))
    expect(r.outcome(read)).toBeUndefined()
    r.confirm('b')
    expect(r.outcome(read)).toEqual({ at: 0, index: 1 })
  })

  test.each<[string, PaxosOptions, number]>([
    ['900 ms by default', {}, 900],
    ['the whole election timeout if clockDriftMax is 0', { clockDriftMax: 0 }, 1_000],
    [
      'half the election timeout if clockDriftMax is 0.5',
      { clockDriftMax: 0.5, electionTimeoutMs: 600 },
      300,
    ],
  ])('holds a lease for %s', (_what, paxos, ms) => {
    for (const mode of ['lease', { maxStalenessMs: 1e9 }] as const) {
      const r = leader({ paxos })
      r.commit([1])
      r.now += ms - 1
      expect(r.outcome(r.read(mode))).toMatchObject({ index: 1 })
      r.now += 1
      expect(r.outcome(r.read(mode))).toBeUndefined()
    }
  })

  test('that is newly elected serves no bounded-staleness read until a quorum confirms its ballot', () => {
    const r = follower()
    r.from('b', beat())
    r.from('b', beat({ echo: r.sent('heartbeatReply')[0]!.stamp }))
    for (let n = 0; n < 2; n++) {
      r.campaign()
      r.sync()
      r.from('b', promise(r.status.epoch))
      const read = r.read({ maxStalenessMs: 1e9 })
      expect(r.outcome(read)).toBeUndefined()
      r.confirm('b')
      expect(r.outcome(read)).toMatchObject({ index: 0 })
      r.from('b', bare('nack', r.status.epoch + 1))
    }
  })

  test('that has started a leadership transfer has no lease until it is elected again', () => {
    const r = leader()
    r.transfer('b')
    r.until(2_000)
    expect(r.outcome(r.read('lease'))).toBeUndefined()
    r.from('b', bare('nack', b1))
    r.campaign()
    r.sync()
    r.from('b', promise(r.status.epoch))
    r.confirm('b')
    expect(r.outcome(r.read('lease'))).toMatchObject({ index: 0 })
  })

  test('that is the only voter confirms a read without a heartbeat round', () => {
    const r = new Recorded({ members: { voters: ['a'], learners: ['l'] } })
    r.tick()
    r.sync()
    expect(r.outcome(r.clear().read())).toEqual({ at: 0, index: 0 })
    expect(r.sent()).toEqual([])
  })

  test('queues at most pendingCallsMax reads forwarded by other members', () => {
    const r = leader({ members: withLearner, limits: { pendingCallsMax: 2 } })
    r.commit([1])
    r.from('x', request(1, true))
    r.from('l', request(2, true))
    for (const token of [3, 4, 5]) r.from('c', request(token))
    expect(r.sent('readReply')).toMatchObject([{ to: 'l', token: 2, index: 1 }])
    for (let n = 0; n < 2; n++) r.confirm('b')
    expect(r.sent('readReply', 'c').map(({ token }) => token)).toEqual([3, 4])
  })

  test('discards a forwarded read that has waited for readTimeoutMs', () => {
    const r = leader({ paxos: { readTimeoutMs: 50 } })
    r.from('c', request(1))
    r.until(1)
    r.from('c', request(2))
    r.until(50)
    for (let n = 0; n < 2; n++) r.confirm('b')
    expect(r.sent('readReply').map(({ token }) => token)).toEqual([2])
  })

  test('answers the reads that it received while it was a candidate', () => {
    const r = candidate()
    const read = r.read('lease')
    r.sync()
    r.from('b', promise(a1))
    expect(r.outcome(read)).toBeUndefined()
    r.confirm('b')
    expect(r.outcome(read)).toMatchObject({ index: 0 })
  })

  test('that is deposed forwards the reads of its own clients to the next leader', () => {
    const r = leader()
    const read = r.read()
    r.from('b', request(1))
    r.from('c', prepare(c2, { accepted: a1, transfer: true }))
    r.from('b', request(2, true))
    r.from('c', beat({ ballot: c2 }))
    r.until(0)
    expect(r.receivers('read')).toEqual(['c'])
    reply(r, 7)
    expect([r.outcome(read), r.sent('readReply')]).toEqual([{ at: 0, index: 7 }, []])
  })

  test('echoes the latest timestamp of each follower in heartbeats only while holding a lease', () => {
    const r = leader({ members: five })
    r.answering.clear()
    r.answering.set('b', { stamp: 7 })
    r.until(200)
    r.from('b', heartbeatReply(a1, 1, { stamp: 5 }))
    r.until(900)
    const echoes = r.sent('heartbeat', 'b').map(({ echo }) => echo)
    expect(echoes).toEqual([1, 7, 7, 7, 7, 7, 7, 7, 0])
  })

  test('echoes no follower timestamp in its heartbeats until the adopted log is decided', () => {
    const r = follower({}, 1)
    r.campaign()
    r.sync()
    r.from('b', promise(r.status.epoch))
    r.sync()
    r.confirm('b', { stamp: 7 })
    r.tick()
    r.from('b', accepted(r.status.epoch, 1))
    r.tick()
    expect(r.sent('heartbeat', 'b').map(({ echo }) => echo)).toEqual([0, 0, 7])
  })
})

describe('a follower', () => {
  test.each<[string, ReadMode, boolean, boolean]>([
    ['a quorum read', 'quorum', false, false],
    ['a lease read', 'lease', true, true],
    ['a bounded-staleness read', { maxStalenessMs: 1e9 }, true, true],
  ])('resends %s until the leader answers', (_what, mode, lease, quorumReads) => {
    const r = follower({ paxos: { heartbeatIntervalMs: 50, quorumReads } }, 2, 1)
    const read = r.read(mode)
    r.until(310)
    r.from('b', { type: 'readReply', config: 1, ballot: b1, token: 1, index: 1 })
    for (const index of [5, 6]) reply(r, index)
    r.until(900)
    expect(r.sent()).toMatchObject(
      [0, 150, 300].map((at) => ({ type: 'read', to: 'b', at, lease })),
    )
    expect(r.outcome(read)).toEqual({ at: 310, index: 5 })
  })

  test('measures its staleness from the last heartbeat response that the leader has acknowledged', () => {
    const r = follower({}, 2)
    for (r.now of [100, 200, 300]) r.from('b', beat())
    const [first, second, third] = r.sent('heartbeatReply').map(({ stamp }) => stamp)
    r.now = 400
    r.from('b', beat({ echo: second!, decided: 5 }))
    // Neither an older echo nor an unknown one changes that.
    for (const echo of [first!, third! + 100]) r.from('b', beat({ echo, decided: 1 }))
    r.now = 500
    expect(r.outcome(r.read({ maxStalenessMs: 300 }))).toMatchObject({ index: 5 })
    expect(r.outcome(r.read({ maxStalenessMs: 299 }))).toBeUndefined()
    expect(r.outcome(r.read('lease'))).toBeUndefined()
  })

  test('does not measure staleness from a heartbeat response that is too old to be remembered', () => {
    const r = follower()
    for (r.now = 1; r.now <= 100; r.now++) r.from('b', beat())
    r.from('b', beat({ echo: r.sent('heartbeatReply')[0]!.stamp }))
    expect(r.outcome(r.read({ maxStalenessMs: 99 }))).toBeUndefined()
  })

  test.each([
    ['promises a new ballot during a lease if its leader is transferring leadership', true, b1, c2],
    ['promises no new ballot during a lease without a leadership transfer', false, b1, b1],
    [
      'promises no new ballot during a lease if an earlier leader started the leadership transfer',
      true,
      a1,
      b1,
    ],
  ])('%s', (_what, transfer, from, epoch) => {
    const r = follower()
    r.from('b', beat())
    r.from('c', prepare(c2, { transfer, accepted: from }))
    expect(r.status.epoch).toBe(epoch)
  })

  test('does not measure staleness from a heartbeat response that it sent before its restart', () => {
    const before = follower()
    before.from('b', beat())
    const r = new Recorded({ seed: 2, recovered: { hardState: hardState(b1, b1, 0) } })
    r.from('b', beat())
    r.from('b', beat({ echo: before.sent('heartbeatReply')[0]!.stamp }))
    expect(r.outcome(r.read({ maxStalenessMs: 1e9 }))).toBeUndefined()
  })
})

describe('a leaderless quorum read', () => {
  const paxos = { quorumReads: true }

  test('waits until the longest log in the quorum is decided at the reading replica', () => {
    const r = follower({ paxos, members: five }, 1, 1)
    const read = r.read()
    expect(r.receivers('inspect')).toEqual(['b', 'c', 'd', 'e'])
    show(r, 'e', 0, true)
    for (const [id, length] of [
      ['b', 9],
      ['c', 3],
      ['d', 2],
    ] as const)
      show(r, id, length)
    r.from('b', accept(b1, [1, b1], entriesOf(2, b1, b1), { decided: 2 }))
    expect(r.outcome(read)).toBeUndefined()
    r.from('b', beat({ decided: 3 }))
    expect(r.outcome(read)).toMatchObject({ index: 3 })
  })

  test("waits for the reading replica's undecided entries if the quorum includes that replica", () => {
    const r = follower({ paxos }, 2, 1)
    const read = r.read()
    show(r, 'b', 1)
    expect(r.outcome(read)).toBeUndefined()
    show(r, 'c', 0)
    expect(r.outcome(read)).toMatchObject({ index: 1 })
  })

  test('at a learner does not count that learner towards the quorum', () => {
    const r = new Recorded({ paxos, members: { voters: ['b', 'c', 'd'], learners: ['a'] } })
    const read = r.read()
    show(r, 'b', 0)
    expect(r.outcome(read)).toBeUndefined()
    show(r, 'c', 0)
    expect(r.outcome(read)).toMatchObject({ index: 0 })
  })

  test('does not count a replica that has lost accepted entries towards the quorum', () => {
    const epochs = [
      { from: 0, epoch: 0 },
      { from: 1, epoch: b1 },
    ]
    const faulty = [{ first: 1, last: 1 }]
    const recovered = { hardState: hardState(b1, b1, 0), lastIndex: 1, epochs, faulty }
    const r = new Recorded({ paxos, recovered })
    const read = r.read()
    show(r, 'b', 0)
    expect(r.outcome(read)).toBeUndefined()
    r.from('c', { type: 'inspect', config: 1, ballot: 0, token: 4 })
    expect(r.sent('inspected')).toMatchObject([{ blank: true }])
    // Nor does it lead with that log.
    r.from('b', bare('takeOver', b1))
    r.now = 1_000
    r.from('b', bare('takeOver', b1))
    expect(r.status.role).toBe('follower')
  })

  test('completes as soon as its index is decided, even if later reads still wait', () => {
    const r = follower({ paxos }, 1)
    const reads = [1, 2].map((length) => {
      const read = r.read()
      show(r, 'b', length)
      return read
    })
    r.from('b', beat({ decided: 1 }))
    expect(reads.map((read) => r.outcome(read)?.index)).toEqual([1, undefined])
  })

  test('is resent periodically to the voters that have not responded', () => {
    const r = follower({ paxos, members: five })
    r.read()
    show(r, 'b', 0)
    r.until(100)
    r.read()
    r.until(650)
    expect(r.times('inspect', 'c')).toEqual([0, 100, 300, 400, 600])
    expect(r.times('inspect', 'b')).toEqual([0, 100, 400])
  })

  test('is retried at its scheduled tick despite floating-point rounding of the time', () => {
    const r = follower({ paxos })
    r.now = 212.3
    r.read()
    r.now = r.core.wakeAt
    expect(r.now - 212.3).toBeLessThan(300)
    r.step({ type: 'tick' })
    expect(r.sent('inspect', 'c')).toHaveLength(2)
    expect(r.core.wakeAt).toBeGreaterThan(r.now)
  })

  test('gets from each voter the length of its log, including undecided entries', () => {
    const r = follower({}, 3, 1)
    r.from('c', { type: 'inspect', config: 1, ballot: 0, token: 4 })
    const shown = { to: 'c', token: 4, length: 3, blank: false, afterPersist: true }
    expect(r.sent()).toMatchObject([shown])
  })
})

describe('hibernation', () => {
  const paxos = { hibernateAfterMs: 500 }
  const NEVER = Number.POSITIVE_INFINITY
  const ask: PaxosMessage = { type: 'ask', config: 1, ballot: 0, round: 1 }

  function lastHeartbeat(r: Recorded, ms: number): number | undefined {
    r.until(ms)
    return r.times('heartbeat').at(-1)
  }

  test.each([
    ["stops an idle leader's heartbeats after 10 seconds by default", {}, 10_000],
    [
      "stops an idle leader's heartbeats after the configured hibernateAfterMs",
      { hibernateAfterMs: 500 },
      500,
    ],
    ['does not begin if hibernateAfterMs is 0', { hibernateAfterMs: 0 }, 12_000],
  ])('%s', (_what, options, ms) => {
    expect(lastHeartbeat(leader({ paxos: options }), 12_000)).toBe(ms)
  })

  test.each<[string, (r: Recorded) => unknown]>([
    ['a write', (r) => r.commit([1], ['b', 'c'])],
    ['a read', (r) => r.read('lease')],
    ['a read from a follower', (r) => r.from('b', request(1, true))],
    ['a membership change', (r) => r.change(abc)],
    ['a state transfer', (r) => r.from('b', { type: 'refill', config: 1, ballot: a1, index: 9 })],
    ['a wake message from a follower', (r) => r.from('b', bare('wake', a1))],
  ])('of a leader is postponed or ended by %s', (_what, disturb) => {
    const r = leader({ paxos })
    r.until(400)
    disturb(r)
    expect(lastHeartbeat(r, 5_000)).toBe(900)
    disturb(r.clear())
    expect(r.sent('heartbeat')[0]).toMatchObject({ at: 0, hibernate: false })
    expect(lastHeartbeat(r, 5_000)).toBeLessThanOrEqual(600)
    expect(r.status.role).toBe('leader')
  })

  test('begins once hibernateAfterMs has passed since the last decision, even if a learner started with an empty disk', () => {
    const r = leader({ paxos, members: withLearner })
    r.answering.set('l', { blank: true })
    r.propose(1)
    r.sync()
    r.until(300)
    for (const id of ['b', 'c', 'l']) r.from(id, accepted(a1, 1))
    expect(lastHeartbeat(r, 5_000)).toBe(800)
  })

  test('of a leader ends when a member polls for a leader', () => {
    const r = leader({ paxos })
    r.until(5_000)
    r.clear().from('c', ask)
    expect(r.times('heartbeat', 'c')).toEqual([0])
  })

  test.each<[string, (r: Recorded) => unknown]>([
    ['is unreachable', (r) => r.answering.delete('l')],
    ['has not agreed to hibernate', (r) => r.answering.set('l', { hibernating: false })],
    ['lacks an entry', (r) => r.commit([1], ['b', 'c'])],
    [
      'has yet to confirm that it has forgotten no votes',
      (r) => r.answering.set('l', { briefed: false }),
    ],
  ])('does not begin while a learner %s', (_what, spoil) => {
    const r = leader({ paxos, members: withLearner })
    spoil(r)
    expect(lastHeartbeat(r, 2_000)).toBe(2_000)
  })

  test.each([
    ["begins if its log ends at the leader's decided index", 2, true],
    ['does not begin if its log has an undecided entry', 1, false],
    ['does not begin if its log lacks a decided entry', 3, false],
  ])('of a follower %s', (_what, decided, hibernating) => {
    const r = follower({}, 2)
    r.from('b', beat({ hibernate: true, decided }))
    expect(r.sent('heartbeatReply')).toMatchObject([{ hibernating }])
    expect(r.core.wakeAt === NEVER).toBe(hibernating)
  })

  test.each<[string, NodeId[], (r: Recorded) => unknown]>([
    ['a proposal', ['b'], (r) => r.propose(1)],
    ['a read', ['b'], (r) => r.read('local')],
    ['a state transfer', ['b'], (r) => r.refill()],
    ['a poll from a member without a leader', ['b'], (r) => r.from('c', ask)],
    [
      'a lost connection to the leader',
      ['b'],
      (r) => r.step({ type: 'peerUnreachable', peer: 'b' }),
    ],
    ['a heartbeat from the leader', [], (r) => r.from('b', beat())],
  ])('of a follower is ended by %s', (_what, woken, wake) => {
    const r = follower()
    r.from('b', beat({ hibernate: true }))
    r.until(60_000)
    r.step({ type: 'peerUnreachable', peer: 'c' })
    expect(r.core.wakeAt).toBe(NEVER)
    for (let n = 0; n < 2; n++) wake(n === 0 ? r.clear() : r)
    r.until(999)
    expect([r.receivers('wake'), r.sent('ask')]).toEqual([woken, []])
    r.until(1_200)
    expect(r.receivers('ask')).toContain('c')
    r.clear().from('b', beat())
    expect(r.sent('heartbeatReply')).toMatchObject([{ hibernating: false }])
  })
})
