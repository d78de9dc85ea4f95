// Phase 2 at a single replica: proposal limits, flow control, retransmission, the decided index,
// and status reports.
import type { Limits, NodeId } from '@quorate/core'
import { decode, membershipOf } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import type { Accepted, PaxosMessage, PaxosQuorums, Promise1b } from '../../src/index.ts'
import { hardStateCodec } from '../../src/state/hard-state.ts'
import {
  abc,
  accept,
  accepted,
  ballot,
  entriesOf,
  promise,
  pulled,
  snapshotAt,
  stopSign,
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

const gapAfter = (index: number): Accepted => ({ ...(accepted(a1, index) as Accepted), gap: true })

describe('a proposal', () => {
  test('is refused by a follower or candidate with NOT_LEADER', () => {
    for (const [r, known] of [
      [follower(), 'b'],
      [candidate(), undefined],
    ] as const) {
      for (const call of [r.propose(1), r.change(abc), r.transfer('c')]) {
        expect(r.outcome(call)).toMatchObject({ code: 'NOT_LEADER', leader: known })
      }
      expect(r.status.lastIndex).toBe(0)
    }
  })

  test.each<[string, Partial<Limits>, number[], number[], string | undefined]>([
    ['refused if it has no commands', {}, [], [], 'INVALID_ARGUMENT'],
    [
      'accepted if each command has exactly commandBytesMax bytes',
      { commandBytesMax: 10 },
      [],
      [10, 10],
      undefined,
    ],
    [
      'refused if a command exceeds commandBytesMax',
      { commandBytesMax: 10 },
      [],
      [10, 11],
      'LIMIT_EXCEEDED',
    ],
    [
      'accepted if it has exactly batchCommandsMax commands',
      { batchCommandsMax: 2 },
      [],
      [1, 1],
      undefined,
    ],
    [
      'refused if it has more than batchCommandsMax commands',
      { batchCommandsMax: 2 },
      [],
      [1, 1, 1],
      'LIMIT_EXCEEDED',
    ],
    [
      'accepted if it brings the number of undecided commands to exactly pendingCallsMax',
      { pendingCallsMax: 3 },
      [1],
      [1, 1],
      undefined,
    ],
    [
      'dropped if it would bring the number of undecided commands above pendingCallsMax',
      { pendingCallsMax: 3 },
      [1, 1],
      [1, 1],
      'PROPOSAL_DROPPED',
    ],
    [
      'accepted if it brings the size of the undecided commands to exactly uncommittedBytesMax',
      { uncommittedBytesMax: 10 },
      [2, 3],
      [2, 3],
      undefined,
    ],
    [
      'dropped if it would bring the size of the undecided commands above uncommittedBytesMax',
      { uncommittedBytesMax: 10 },
      [2, 3],
      [3, 3],
      'PROPOSAL_DROPPED',
    ],
  ])('is %s', (_what, limits, waiting, sizes, code) => {
    const r = leader({ limits })
    // Decided entries take no room.
    r.commit([5, 5])
    if (waiting.length > 0) r.propose(...waiting)
    expect(r.outcome(r.propose(...sizes))?.code).toBe(code)
    expect(r.status.lastIndex).toBe(2 + waiting.length + (code === undefined ? sizes.length : 0))
  })

  test('is dropped if undecided proposals from an earlier ballot have used up uncommittedBytesMax', () => {
    const r = leader({ limits: { uncommittedBytesMax: 10 } })
    r.propose(4)
    r.from('b', bare('nack', b1))
    r.campaign()
    r.sync()
    r.from('b', promise(r.status.epoch))
    expect(r.outcome(r.propose(6))).toBeUndefined()
    expect(r.outcome(r.propose(1))?.code).toBe('PROPOSAL_DROPPED')
  })

  test('is sent while the leader is still writing it, but is applied only after that write', () => {
    const r = leader({ members: withLearner })
    r.propose(1, 1)
    const sent = ['b', 'c', 'l'].map((to) => ({ to, prev: 0, afterPersist: false }))
    expect(r.sent('accept')).toMatchObject(sent)
    r.from('b', accepted(a1, 2))
    expect(r.status.commitIndex).toBe(0)
    r.from('c', accepted(a1, 1))
    expect([r.status.commitIndex, r.delivered()]).toEqual([1, []])
    r.sync()
    expect([r.status.commitIndex, r.delivered()]).toEqual([2, [1, 2]])
  })

  test('is not decided by acceptances that are partial, from a non-member or beyond the log', () => {
    const r = leader({ members: five }, ['e'])
    r.propose(1)
    r.sync()
    r.from('b', accepted(a1, 1))
    r.from('c', accepted(a1, 2))
    r.from('d', { ...(accepted(a1, 1) as Accepted), partial: true })
    r.from('e', accepted(a1, 1))
    r.from('x', promise(a1))
    r.from('x', accepted(a1, 1))
    expect(r.status.commitIndex).toBe(0)
  })
})

test.each<[string, number, PaxosQuorums | undefined, number[]]>([
  [
    'a group of five needs three voters to elect a leader, keep it, write and read',
    5,
    undefined,
    [3, 3, 3, 3, 3],
  ],
  [
    'a group of four needs three voters to elect a leader, keep it and write, but only two to read',
    4,
    undefined,
    [3, 3, 2, 2, 3],
  ],
  [
    'with prepare and accept quorums of 4 and 2, elections and leaderless reads need four of five voters, but writes and leader reads need two',
    5,
    { prepare: 4, accept: 2 },
    [4, 2, 2, 4, 2],
  ],
  [
    'with prepare and accept quorums of 2 and 4, elections and leaderless reads need two of five voters, but writes and leader reads need four',
    5,
    { prepare: 2, accept: 4 },
    [2, 4, 4, 2, 4],
  ],
  [
    'with prepare and accept quorums of 4 and 4, elections and writes need four of five voters, but reads need two',
    5,
    { prepare: 4, accept: 4 },
    [4, 4, 2, 2, 4],
  ],
  [
    'with prepare and accept quorums of 5 and 1, elections and leaderless reads need all five voters, but writes and leader reads need one',
    5,
    { prepare: 5, accept: 1 },
    [5, 1, 1, 5, 1],
  ],
  [
    'with prepare and accept quorums of 1 and 5, elections and leaderless reads need one voter, but writes and leader reads need all five',
    5,
    { prepare: 1, accept: 5 },
    [1, 5, 5, 1, 5],
  ],
])('%s', (_what, n, quorums, sizes) => {
  const voters = five.voters.slice(0, n)
  const options = { members: { voters, learners: ['l'] }, paxos: { quorums, quorumReads: true } }
  /** How many voters it takes, with the replica itself. The learner comes first, and adds nothing. */
  const count = (enough: (peer: NodeId) => boolean): number =>
    ['l', ...voters.slice(1)].findIndex(enough) + 1

  const proposer = candidate(options)
  proposer.sync()
  const lead = count((id) => {
    proposer.from(id, promise(a1))
    return proposer.status.role === 'leader'
  })
  const r = leader(options)
  r.propose(1)
  r.sync()
  const decide = count((id) => {
    r.from(id, accepted(a1, 1))
    return r.status.commitIndex === 1
  })
  const read = r.read()
  const confirm = count((id) => {
    r.confirm(id)
    return r.outcome(read) !== undefined
  })
  const reader = follower(options)
  const inspection = reader.read()
  const token = reader.sent('inspect')[0]?.token ?? 0
  const inspect = count((id) => {
    reader.from(id, { type: 'inspected', config: 1, ballot: b1, token, length: 0, blank: false })
    return reader.outcome(inspection) !== undefined
  })
  const stay = count((last) => {
    const alone = leader(options)
    for (const id of voters) if (last === 'l' || id > last) alone.answering.delete(id)
    alone.until(1_000)
    return alone.status.role === 'leader'
  })
  expect([lead, decide, confirm, inspect, stay]).toEqual(sizes)
})

test('a proposer replaces its own entries with the log accepted in a larger ballot', () => {
  const r = follower({ members: five }, 3, 1)
  r.from('c', bare('nack', c2))
  r.campaign()
  const { epoch } = r.status
  r.from(
    'c',
    promise(epoch, { accepted: c2, length: 3, decided: 1, prev: 2, entries: entriesOf(3, c2) }),
  )
  r.from('b', promise(epoch, { accepted: b1, length: 9 }))
  r.sync()
  expect(r.sent('pull')).toMatchObject([{ to: 'c', first: 2, last: 3 }])
  const { persist } = r.from('c', pulled(epoch, 1, 1, entriesOf(2, c2, c2)))
  expect(persist).toMatchObject({ truncateFrom: 2, append: entriesOf(2, c2, c2) })
})

describe('replication to a peer', () => {
  test('begins with another prepare if the promise of the peer was lost', () => {
    const r = leader({}, ['c'])
    r.confirm('c')
    expect(r.receivers('prepare')).toEqual(['c'])
  })

  test('sends an empty accept message if the first message was lost, even for an empty log', () => {
    const r = leader({}, ['c'])
    r.from('c', promise(a1))
    r.answering.set('c', {})
    r.until(100)
    r.confirm('c')
    expect(r.times('accept', 'c')).toEqual([0, 100])
  })

  test.each<[string, Partial<Limits>]>([
    ['inflightMessagesMax', { inflightMessagesMax: 2 }],
    ['inflightBytesMax', { inflightBytesMax: 20 }],
  ])('pauses at the limit %s until an acceptance arrives', (_what, limits) => {
    const r = leader({ limits: { ...limits, messageBytesMax: 20 } })
    for (let n = 0; n < 5; n++) r.propose(10)
    expect(r.streamed('b')).toEqual([[1], [2]])
    r.from('b', accepted(a1, 1))
    expect(r.streamed('b')).toEqual([[1], [2], [3, 4]])
    expect(r.streamed('c')).toEqual([[1], [2]])
  })

  test('sends at most messageBytesMax per message, unless a single entry is larger', () => {
    const r = leader({ limits: { messageBytesMax: 20 } })
    r.propose(10, 10, 1, 30, 10, 11)
    expect(r.streamed('b')).toEqual([[1, 2], [3], [4], [5], [6]])
  })

  test.each([
    ['the size of four messages', 1_000, 48],
    ['inflightBytesMax if that is less than the size of four messages', 30, 30],
  ])('limits a disk read to %s', (_what, inflightBytesMax, bytesMax) => {
    const limits = { logWindowBytesMax: 1, messageBytesMax: 12, inflightBytesMax }
    const r = leader({ limits }, ['c'])
    r.commit([6, 6, 6, 6, 6])
    const [read, ...more] = r.from('c', promise(a1)).readEntries
    expect([read, more]).toMatchObject([{ first: 1, last: 5, bytesMax }, []])
    const commands = [new Uint8Array(0)]
    expect(r.step({ type: 'propose', id: 99, commands }).readEntries).toEqual([])
    const entries = entriesOf(1, a1, a1, a1, a1, a1)
    r.step({ type: 'entriesRead', id: read?.id as number, entries })
    expect(r.streamed('c').slice(0, 3)).toEqual([[1, 2], [3, 4], [5]])
  })

  test.each<[string, (epoch: number) => Partial<Promise1b>, number]>([
    [
      "the peer's whole log if it was accepted in the adopted ballot",
      () => ({ accepted: b1, length: 2, decided: 1 }),
      2,
    ],
    [
      'only the adopted entries if the peer has a longer log of the adopted ballot',
      () => ({ accepted: b1, length: 9, decided: 1 }),
      3,
    ],
    [
      "only the decided entries if the peer's log was accepted in another ballot",
      () => ({ accepted: a1, length: 3, decided: 1 }),
      1,
    ],
    [
      "the peer's whole log if it was accepted in the current ballot",
      (epoch) => ({ accepted: epoch, length: 4, decided: 1 }),
      4,
    ],
  ])('skips %s', (_what, standing, prev) => {
    const r = follower({}, 3, 1)
    r.campaign()
    r.sync()
    const { epoch } = r.status
    r.from('b', promise(epoch))
    r.propose(1, 1)
    r.from('c', promise(epoch, standing(epoch)))
    const prevEpoch = prev > 3 ? epoch : b1
    expect(r.sent('accept', 'c')).toMatchObject([{ prev, prevEpoch, syncTo: 3, decided: 1 }])
  })

  test('resends entries only once when the peer reports the same gap repeatedly', () => {
    const r = leader()
    for (let n = 0; n < 4; n++) r.propose(1)
    r.clear()
    for (let n = 0; n < 2; n++) r.from('b', gapAfter(1))
    r.confirm('b')
    expect(r.streamed('b')).toEqual([[2, 3, 4]])
    r.until(100)
    r.from('b', gapAfter(1))
    expect(r.streamed('b')).toEqual([[2, 3, 4], [], [2, 3, 4]])
  })

  test('resends a backlog a second time only after the response to a later heartbeat', () => {
    const r = leader()
    for (let n = 0; n < 4; n++) r.propose(50_000)
    r.clear().from('b', gapAfter(1))
    r.now += 100
    r.confirm('b')
    for (const index of [1, 2]) r.from('b', gapAfter(index))
    expect(r.streamed('b')).toEqual([[2, 3, 4], []])
    r.clear().step({ type: 'tick' })
    r.confirm('b')
    r.from('b', gapAfter(2))
    expect(r.streamed('b').flat()).toEqual([3, 4])
  })

  test("checks the peer's log position on a new connection before resending a backlog", () => {
    const r = leader()
    r.propose(50_000)
    r.clear().step({ type: 'peerReachable', peer: 'b' })
    expect(r.streamed('b')).toEqual([[]])
    r.from('b', gapAfter(0))
    expect(r.streamed('b')).toEqual([[], [1]])
  })

  test("checks the peer's log position if entries stay unacknowledged for a heartbeat interval", () => {
    const r = leader()
    r.until(150)
    r.propose(1)
    r.until(240)
    r.propose(1)
    r.until(300)
    expect(r.times('accept', 'b')).toEqual([150, 240, 300])
  })

  test('sends old entries from successive disk reads, and then the entries in memory', () => {
    const r = leader({ limits: { logWindowBytesMax: 1 } }, ['c'])
    r.commit([6, 6])
    let reads = r.from('c', promise(a1)).readEntries
    r.propose(1)
    for (const first of [1, 2]) {
      expect(reads).toMatchObject([{ first }])
      reads = r.step({
        type: 'entriesRead',
        id: reads[0]!.id,
        entries: entriesOf(first, a1),
      }).readEntries
    }
    expect(r.streamed('c')).toEqual([[1], [2], [3]])
  })

  test('restarts from an earlier index if the peer reports fewer entries than it had accepted', () => {
    const r = leader()
    r.commit([1, 1, 1])
    r.clear().from('b', promise(a1, { accepted: a1, length: 1 }))
    expect(r.streamed('b')).toEqual([[2, 3]])
    expect(r.status.peers[0]).toMatchObject({ matchIndex: 0 })
    r.transfer('b')
    expect(r.sent('takeOver')).toEqual([])
  })

  test('sends only heartbeats while the peer is up to date', () => {
    const r = leader()
    r.commit([1], ['b', 'c'])
    r.clear().until(500)
    expect(new Set(r.sent().map(({ type }) => type))).toEqual(new Set(['heartbeat']))
  })

  test('resumes from the last acceptance on a new connection', () => {
    const r = leader({}, ['c'])
    r.commit([1])
    r.clear().step({ type: 'peerReachable', peer: 'b' })
    r.propose(1)
    r.propose(1)
    for (const peer of ['b', 'c', 'x']) r.step({ type: 'peerReachable', peer })
    expect(r.streamed('b')).toEqual([[], [2], [3], [2, 3]])
    expect(r.receivers('prepare')).toEqual(['c'])
  })

  test('sends a decide message only once, when no entry is left undecided', () => {
    const r = leader()
    r.propose(1, 1)
    r.sync()
    r.from('b', accepted(a1, 1))
    expect(r.sent('decide')).toEqual([])
    for (const id of ['b', 'b']) r.from(id, accepted(a1, 2))
    r.from('c', accepted(a1, 1))
    expect(r.sent('decide')).toMatchObject([
      { to: 'b', decided: 2 },
      { to: 'c', decided: 1 },
    ])
  })
})

describe('a follower', () => {
  test('writes only the entries that it does not already have', () => {
    const r = follower({}, 2)
    const { persist } = r.from('b', accept(b1, [1, b1], entriesOf(2, b1, b1)))
    expect(persist).toEqual({ seq: r.seq, append: entriesOf(3, b1) })
    expect(r.from('b', accept(b1, [0, 0], entriesOf(1, b1))).persist).toBeUndefined()
    expect(r.from('b', accept(b1, [4, b1], entriesOf(5, b1))).persist).toBeUndefined()
    const acks = [false, false, true].map((gap) => ({ index: 3, gap, afterPersist: true }))
    expect(r.sent()).toMatchObject(acks)
  })

  test('passes its hard state to the storage as a hint if only the decided index has changed', () => {
    const r = follower({}, 2)
    r.now += 1_000
    const hint = r.from('b', accept(b1, [2, b1], entriesOf(3, b1), { decided: 1 })).persist
    expect([decode(hardStateCodec, hint!.hardState!).decided, hint!.isHint]).toEqual([1, true])
    r.now += 1_000
    r.from('c', prepare(c2))
    r.now += 1_000
    const vote = r.from('c', accept(c2, [3, b1], entriesOf(4, c2), { decided: 3 })).persist
    expect(decode(hardStateCodec, vote!.hardState!)).toMatchObject({ accepted: c2, decided: 3 })
    expect(vote!.isHint).toBeUndefined()
  })

  test.each<[string, (decided: number) => PaxosMessage]>([
    ['an accept message', (decided) => accept(b1, [0, 0], [], { decided })],
    ['a heartbeat', (decided) => beat({ decided })],
    ['a decide message', (decided) => ({ type: 'decide', config: 1, ballot: b1, decided })],
  ])('does not let %s advance its decided index beyond the end of its log', (_what, message) => {
    const r = follower({}, 3)
    const indexes = [2, 1, 9].map((decided) => {
      r.from('b', message(decided))
      return r.status.commitIndex
    })
    expect([indexes, r.delivered()]).toEqual([
      [2, 2, 3],
      [1, 2, 3],
    ])
  })

  test("stores a new leader's log and ballot in one write, once the whole log has arrived", () => {
    const r = follower({}, 5, 1)
    r.from('c', prepare(c2))
    r.sync()
    const part = r.clear().from('c', accept(c2, [1, b1], entriesOf(2, b1 + 1), { syncTo: 3 }))
    expect(part.persist).toBeUndefined()
    const { persist } = r.from('c', accept(c2, [2, b1 + 1], entriesOf(3, b1 + 1), { syncTo: 3 }))
    expect(persist).toMatchObject({ truncateFrom: 2, append: entriesOf(2, b1 + 1, b1 + 1) })
    expect(decode(hardStateCodec, persist?.hardState as Uint8Array).accepted).toBe(c2)
    expect(r.sent()).toMatchObject([
      { index: 2, partial: true },
      { index: 3, partial: false, afterPersist: true },
    ])
  })

  test('does not combine partial logs from two leaders', () => {
    const r = follower()
    const b3 = ballot(3, 'b')
    r.from('c', prepare(c2))
    r.from('c', accept(c2, [0, 0], entriesOf(1, b1), { syncTo: 2 }))
    r.from('b', prepare(b3))
    r.from('b', accept(b3, [1, c2], entriesOf(2, c2), { syncTo: 2 }))
    expect(r.status.lastIndex).toBe(0)
  })

  test('hands at most applyBytesMax of unapplied entries to the state machine', () => {
    const r = follower({ limits: { applyBytesMax: 12 } }, 5)
    r.from('b', beat({ decided: 5 }))
    r.from('b', beat({ decided: 5 }))
    expect(r.delivered()).toEqual([1, 2])
    r.step({ type: 'applied', index: 1 })
    r.step({ type: 'applied', index: 2 })
    expect(r.delivered()).toEqual([1, 2, 3, 4])
  })

  test.each([
    [
      'postpones storing its decided index while less than a second has passed and fewer than 1,024 entries are decided',
      1_023,
      999,
      [undefined, 1_024],
    ],
    [
      'stores its decided index at once when 1,024 more entries are decided',
      1_024,
      0,
      [1_024, undefined],
    ],
    [
      'stores its decided index after a second, even if only one entry was decided',
      1,
      1_000,
      [1, undefined],
    ],
    [
      'does not store an unchanged decided index, even after a second',
      0,
      1_000,
      [undefined, undefined],
    ],
  ])('%s', (_what, decided, now, stored) => {
    const r = follower({}, 1_024)
    r.now = now
    const saved = [1_025, 1_026].map((index) => {
      const message = accept(b1, [index - 1, b1], entriesOf(index, b1), {
        decided: decided && decided + index - 1_025,
      })
      const bytes = r.from('b', message).persist?.hardState
      return bytes && decode(hardStateCodec, bytes).decided
    })
    expect(saved).toEqual(stored)
  })
})

describe('the status', () => {
  test('of a leader reports its log indexes and the progress of each peer', () => {
    const r = leader({ members: withLearner }, ['c', 'l'])
    r.commit([1, 1, 1])
    r.step({ type: 'snapshotTaken', snapshot: snapshotAt(2, a1), compactTo: 1 })
    r.propose(1, 1)
    r.sync()
    r.from('b', accepted(a1, 4))
    r.until(500)
    r.from('l', promise(a1))
    r.until(999)
    r.step({ type: 'tick' })
    expect(r.status.peers.map(({ active }) => active)).toEqual([true, true, true])
    r.until(1_000)
    expect(r.status).toEqual({
      id: 'a',
      role: 'leader',
      leader: 'a',
      epoch: a1,
      commitIndex: 4,
      appliedIndex: 3,
      firstIndex: 2,
      lastIndex: 5,
      membership: membershipOf(withLearner),
      peers: [
        { id: 'b', state: 'replicate', matchIndex: 4, nextIndex: 6, active: true },
        { id: 'c', state: 'probe', matchIndex: 0, nextIndex: 1, active: false },
        { id: 'l', state: 'snapshot', matchIndex: 0, nextIndex: 1, active: true },
      ],
    })
  })

  test('is flagged as changed exactly when the ballot, leader, membership or role changes', () => {
    const r = new Recorded()
    const sign = stopSign(2, b1, { voters: ['a', 'b'] }, 2)
    const changed = [
      prepare(b1),
      prepare(b1),
      beat(),
      accept(b1, [0, 0], entriesOf(1, b1), { decided: 1 }),
      beat({ happy: false }),
      pulled(b1, 1, 2, [sign], 2),
      pulled(b1, 1, 2, [sign], 2),
    ].map((message) => r.from('b', message).statusChanged)
    expect(changed).toEqual([true, false, true, false, true, true, false])
    expect(candidate().from('b', bare('nack', c2)).statusChanged).toBe(true)
  })

  test('includes the applied index and the membership in force at that index', () => {
    const r = follower({}, 1, 1)
    const next = { voters: ['a', 'b'] }
    r.from('c', pulled(c2, 1, 3, [stopSign(2, b1, next, 2), ...entriesOf(3, c2)], 2))
    r.sync()
    const positions = [1, 2, 3].map((index) => {
      r.step({ type: 'applied', index })
      return r.core.appliedPosition()
    })
    expect(positions).toEqual([
      { index: 1, epoch: b1, membership: membershipOf(abc) },
      { index: 2, epoch: b1, membership: membershipOf(next, 2) },
      { index: 3, epoch: c2, membership: membershipOf(next, 2) },
    ])
  })
})

test('a tracer receives the events of a replica, each with its ballot and configuration', () => {
  const r = follower({}, 1)
  r.campaign()
  r.sync()
  const { epoch } = r.status
  r.from('b', promise(epoch, { accepted: b1, length: 2, prev: 1, entries: entriesOf(2, b1) }))
  r.from('b', accepted(epoch, 2))
  r.change({ voters: ['a', 'b'] })
  r.sync()
  r.from('b', accepted(epoch, 3))
  const at = { id: 'a', config: 1, ballot: epoch }
  expect(r.events).toEqual(
    expect.arrayContaining([
      ['become-follower', { ...at, ballot: b1, leader: 'b' }],
      ['in-step', { ...at, ballot: b1, index: 1 }],
      ['prepare', { ...at, transfer: false }],
      ['adopt', { ...at, from: 'b', accepted: b1, length: 2 }],
      ['lead', { ...at, syncIndex: 2 }],
      ['seal', { ...at, version: 2, index: 3 }],
      ['configuration', { ...at, config: 2, version: 2, index: 3 }],
    ]),
  )
})
