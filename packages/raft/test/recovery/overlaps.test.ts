// Two things at once: a message, a snapshot or a call that meets a replica in the middle of something else.
import type { Entry, Membership, MembershipTarget } from '@quorate/core'
import { decode, membershipOf } from '@quorate/core'
import { membershipPayload } from '@quorate/core/internal'
import { describe, expect, test } from 'vitest'
import type { AppendReply, RaftMessage, SnapshotOffer } from '../../src/index.ts'
import { hardStateCodec } from '../../src/state/hard-state.ts'
import type { Call } from '../support/driven.ts'
import { abc, Driven, follower, heartbeat, leader, stored, vote } from '../support/driven.ts'
import { append, entriesOf, snapshotAt } from '../edges/edge-bench.ts'

const abcl = { voters: ['a', 'b', 'c', 'l'] }
const withLearner = { ...abc, learners: ['l'] }

function membersAt(index: number, target: MembershipTarget, rest: Partial<Membership> = {}): Entry {
  const payload = membershipPayload({ ...membershipOf(target, index), ...rest })
  return { index, epoch: 1, kind: 'membership', payload }
}

function offer(index: number, epoch = 1): SnapshotOffer {
  return { type: 'snapshotOffer', term: 1, id: 7, snapshot: snapshotAt(index, epoch), others: [] }
}

function reply(fields: Partial<AppendReply>): AppendReply {
  const usual = { term: 1, id: 1, ok: true, index: 1, hint: 0, hintTerm: 0, blank: 0 }
  return { type: 'appendReply', ...usual, ...fields }
}

function expectIgnored(a: Driven, from: string, message: RaftMessage): void {
  const before = a.status
  const effects = a.from(from, message)
  expect([effects.send, effects.sendAfterPersist, effects.fetchSnapshot]).toEqual([
    [],
    [],
    undefined,
  ])
  expect([a.status, effects.takeSnapshot === true]).toEqual([before, false])
}

describe('a follower', () => {
  test.each<RaftMessage>([
    heartbeat({ commit: 4 }),
    { type: 'commit', term: 1, commit: 4 },
    { type: 'timeoutNow', term: 1 },
    offer(9),
    { type: 'read', term: 1, token: 1, lease: true },
    { type: 'refill', term: 1, index: 0 },
    { type: 'voteReply', term: 1, pre: false, granted: true, candidate: 'x', voter: 'c' },
  ])('ignores a $type of another follower', (message) => {
    const a = follower()
    a.from('b', append(1, [3, 1], entriesOf(4, 1)))
    expectIgnored(a, 'c', message)
  })

  test('ignores a snapshot of a later term than its offer, or at the last indexes there are', () => {
    for (const message of [offer(9, 2), offer(2 ** 53 - 2)]) expectIgnored(follower(), 'b', message)
  })

  test('answers an offer of an earlier term with its own, and one within its log at once', () => {
    const a = follower()
    a.from('c', { ...offer(9), term: 0 })
    expect(a.take('heartbeatReply')).toMatchObject([{ to: 'c', term: 1 }])
    a.from('b', append(1, [3, 1], entriesOf(4, 1, 1)))
    expect(a.from('b', offer(4)).sendAfterPersist).toMatchObject([
      { message: { ok: true, id: 7, index: 4 } },
    ])
  })

  test('does not acknowledge to a new leader the offer of the last one', () => {
    const a = follower()
    a.from('b', offer(9))
    a.from('c', heartbeat({ term: 2 }))
    const { install } = a.step({ type: 'snapshotFetched', snapshot: snapshotAt(9, 1) })
    expect([install?.index, a.take('appendReply')]).toEqual([9, []])
  })

  test('installs no snapshot once it has become the leader', () => {
    const a = follower()
    a.from('b', offer(9))
    a.win()
    const { install } = a.step({ type: 'snapshotFetched', snapshot: snapshotAt(9, 1) })
    expect([install, a.status.lastIndex]).toEqual([undefined, 4])
  })

  test('stores a second snapshot at the same index, but no older one', () => {
    const a = follower()
    a.snapshot(2, 0)
    expect(a.snapshot(2, 0).persist).toMatchObject({ snapshot: { index: 2 } })
    expect(a.snapshot(1, 0).persist).toBeUndefined()
  })

  test('applies entries two terms back only once its term is durable', () => {
    const applied = [2, 3].map((term) => {
      const a = new Driven({ recovered: stored([1, 1]) })
      const before = a.from('b', heartbeat({ term, commit: 2 })).apply.length
      return [before, a.step({ type: 'persisted', seq: 1 }).apply.length]
    })
    expect(applied).toEqual([
      [2, 0],
      [0, 2],
    ])
  })

  test.each([
    [3, 3, 3, true],
    [3, 3, 4, false],
    [4, 3, 3, false],
  ])('with %d entries, %d of %d committed, hibernates: %s', (last, commit, leaderCommit, does) => {
    const a = follower()
    if (last === 4) a.from('b', append(1, [3, 1], entriesOf(4, 1)))
    a.from('b', heartbeat({ hibernate: true, commit, leaderCommit }))
    expect(a.take('heartbeatReply')).toMatchObject([{ hibernating: does }])
  })

  test('that was woken does not delay its campaign for further requests', () => {
    const a = follower()
    a.from('b', heartbeat({ hibernate: true, commit: 3, leaderCommit: 3 }))
    a.propose(1)
    a.runTo(1_000)
    a.propose(1)
    expect([a.core.wakeAt, a.take('wake').length]).toEqual([1_500, 1])
  })

  test('campaigns after its removal only while that may not be committed', () => {
    const campaigns = [3, 4].map((commit) => {
      const a = follower()
      a.from('b', append(1, [3, 1], [membersAt(4, { voters: ['b', 'c'] })], commit))
      a.runTo(5_000)
      return a.take('vote').length > 0
    })
    expect(campaigns).toEqual([true, false])
  })

  test('that is a learner campaigns as soon as its log makes it a voter, and not before', () => {
    const a = follower({ members: { voters: ['b', 'c'], learners: ['a'] } })
    a.from('b', append(1, [3, 1], [membersAt(4, { voters: ['b', 'c'], learners: ['a', 'l'] })]))
    a.runTo(5_000)
    expect(a.take('vote')).toEqual([])
    a.from('b', append(1, [4, 1], [membersAt(5, abc)]))
    a.runTo(6_500)
    expect(a.take('vote')).toHaveLength(2)
  })

  test('campaigns again once a new leader has undone the entry that made it a witness', () => {
    const a = follower()
    a.from('b', append(1, [3, 1], [membersAt(4, { ...abc, witnesses: ['a'] })]))
    a.from('c', append(2, [3, 1], entriesOf(4, 2)))
    a.runTo(1_500)
    expect(a.take('vote')).toHaveLength(2)
  })

  test.each([
    [true, 1],
    [false, 2],
  ])(
    'without preVote, with checkQuorum %s, is in term %d after a stranger',
    (checkQuorum, term) => {
      const a = follower({ options: { preVote: false, checkQuorum } })
      a.runTo(1_200)
      a.from('x', vote({ candidate: 'x', lastIndex: 2 }))
      expect(a.status.epoch).toBe(term)
    },
  )

  test('grants a pre-vote for its own term while its vote is free, and stores each vote', () => {
    const a = new Driven({ recovered: stored([1], { term: 2 }) })
    a.runTo(1_000)
    a.from('c', vote({ pre: true }))
    expect(a.take('voteReply')).toMatchObject([{ granted: true }])
    expect(a.from('c', vote()).persist?.hardState).toBeDefined()
  })
})

describe('a replica that does not campaign', () => {
  const members = { voters: ['b', 'c'], learners: ['a', 'l'] }

  test.each([
    [undefined, ['b', 'c', 'l']],
    [0, []],
  ])('with hibernateAfterMs %s asks %j for a leader after a restart', (hibernateAfterMs, asked) => {
    const recovered = stored([1], { initial: membershipOf(members) })
    const a = new Driven({ recovered, options: { hibernateAfterMs } })
    a.step({ type: 'peerReachable', peer: 'b' })
    a.runTo(500)
    expect(a.take('wake').map(({ to }) => to)).toEqual(asked)
  })

  test('for a lost disk stores that at once, and asks new connections until it has a leader', () => {
    const a = new Driven({ joins: true })
    expect([a.core.wakeAt, a.step({ type: 'tick' }).persist?.seq]).toEqual([0, 1])
    a.step({ type: 'peerReachable', peer: 'c' })
    a.from('b', heartbeat())
    a.step({ type: 'peerReachable', peer: 'b' })
    expect(a.take('wake').map(({ to }) => to)).toEqual(['c'])
  })

  test('for a lost disk does so from its readmission on, which counts once it is durable', () => {
    const a = new Driven({ joins: true })
    a.from('b', append(1, [0, 0], [membersAt(1, abc)], 1))
    a.runTo(5_000)
    const blank = a.take('appendReply')[0]?.blank ?? 0
    expect([blank > 0, a.take('vote')]).toEqual([true, []])
    a.from('b', heartbeat({ vouch: blank }))
    expect(a.status.isJoining).toBe(true)
    a.sync()
    expect(a.status.isJoining).toBeUndefined()
    a.from('b', heartbeat())
    expect(a.take('heartbeatReply')).toMatchObject([{ blank }, { blank: 0 }])
    a.runTo(6_500)
    expect(a.take('vote')).toHaveLength(2)
  })

  test('for missing commands stays so after a restart, and applies none', () => {
    const a = new Driven({ recovered: stored([1, 1], { lacksCommands: true, commit: 2 }) })
    expect(a.step({ type: 'tick' }).apply).toMatchObject([{ kind: 'noop' }, { kind: 'noop' }])
    expect(a.read('quorum').outcome).toBe('NOT_SUPPORTED')
    expect(a.snapshot(2).persist).toBeUndefined()
    a.runTo(20_000)
    expect(a.take('vote')).toEqual([])
  })

  test.each(['the answer', 'a tick'])(
    'refuses with %s a read from before it was a witness',
    (by) => {
      const a = follower()
      const read = a.read('quorum')
      const token = a.take('read')[0]?.token ?? 0
      a.from('b', append(1, [3, 1], [membersAt(4, { ...abc, witnesses: ['a'] })]))
      if (by === 'a tick') a.runTo(300)
      a.from('b', { type: 'readReply', term: 1, token, index: 4 })
      expect(read.outcome).toBe('NOT_SUPPORTED')
    },
  )
})

describe('during a refill', () => {
  function confirmed(a: Driven, index: number): Call {
    const read = a.read('quorum')
    a.from('b', { type: 'readReply', term: 1, token: a.take('read')[0]?.token ?? 0, index })
    return read
  }

  test('reads wait for the snapshot, and for a later index of the leader', () => {
    const a = follower()
    a.refill()
    const reads = [confirmed(a, 3), confirmed(a, 20)]
    a.from('b', offer(9))
    a.step({ type: 'snapshotFetched', snapshot: snapshotAt(9, 1) })
    reads.push(confirmed(a, 3))
    expect(reads).toEqual([{}, {}, {}])
    a.step({ type: 'applied', index: 9 })
    expect(reads.map(({ outcome }) => outcome)).toEqual([9, 20, 9])
  })

  test('the oldest read makes room where too many wait', () => {
    const a = follower({ limits: { pendingCallsMax: 2 } })
    a.refill()
    const reads = [confirmed(a, 1), confirmed(a, 2), confirmed(a, 3)]
    a.runTo(11_000)
    expect(reads.map(({ outcome }) => outcome)).toEqual(['LIMIT_EXCEEDED', 2, 3])
  })

  test('a snapshot is passed over after three failures', () => {
    const a = follower()
    a.refill()
    const wanted = [300, 600, 900].map((time) => {
      a.from('b', offer(9))
      a.step({ type: 'snapshotFetchFailed', snapshot: snapshotAt(9, 1) })
      a.forget()
      a.runTo(time)
      return a.take('refill').map(({ index }) => index)
    })
    expect(wanted).toEqual([[3], [3], [9]])
  })

  test('nothing is requested without a leader', () => {
    const a = new Driven()
    a.refill()
    a.runTo(1_000)
    expect(a.take('refill')).toEqual([])
  })

  test('the replica does not campaign, and does again afterwards', () => {
    const a = follower()
    a.refill()
    a.runTo(5_000)
    expect(a.take('vote')).toEqual([])
    a.from('b', offer(9))
    a.step({ type: 'snapshotFetched', snapshot: snapshotAt(9, 1) })
    a.snapshot(9)
    a.runTo(6_500)
    expect(a.take('vote')).toHaveLength(2)
  })

  test('the leader appends nothing in a transfer, and ignores an index that is not committed', () => {
    const a = leader()
    a.transfer('c')
    expectIgnored(a, 'b', { type: 'refill', term: 1, index: 1 })
    const b = leader()
    b.propose(1)
    expectIgnored(b, 'b', { type: 'refill', term: 1, index: 2 })
  })
})

describe('a leader', () => {
  test('that is the only voter passes a read once its first entry is durable', () => {
    const a = new Driven({ members: { voters: ['a'] } })
    a.step({ type: 'tick' })
    const waiting = a.read('quorum')
    a.step({ type: 'persisted', seq: 1 })
    const early = a.read('lease')
    expect([a.status.role, waiting, early]).toEqual(['leader', {}, {}])
    a.sync()
    expect([waiting.outcome, early.outcome]).toEqual([1, 1])
    a.runTo(11_000)
  })

  test('ends the joint consensus of its predecessor before it takes another change', () => {
    const a = follower()
    a.from('b', append(1, [3, 1], [membersAt(4, { voters: ['a', 'b'] }, { outgoing: abc.voters })]))
    a.win()
    a.answer('b')
    expect([a.status.membership.outgoing, a.change(abc).outcome]).toEqual([[], 'CONFLICT'])
    a.answering = ['b']
    a.settle()
    expect(a.change(abc)).toEqual({})
  })

  test('offers after a restart the snapshot that it has stored', () => {
    const snapshot = snapshotAt(2, 1)
    const recovered = { ...stored([1, 1, 1]), snapshot, firstIndex: 3 }
    const a = new Driven({ recovered, appliedIndex: 2 })
    a.win()
    a.from('b', reply({ term: 2, ok: false, index: 3 }))
    expect(a.take('snapshotOffer')).toMatchObject([{ to: 'b', snapshot }])
  })

  test('offers a snapshot once the entries that a full window held back are compacted', () => {
    const a = leader({ limits: { inflightMessagesMax: 1 } })
    a.answering = ['b']
    for (const size of [1, 1, 1]) a.propose(size)
    a.settle()
    a.snapshot(4)
    a.answer('c')
    const [offered] = a.take('snapshotOffer', 'c')
    const id = offered?.id ?? 0
    for (const late of [reply({ id, ok: false, index: 3, hint: 2 }), reply({ id, index: 2 })]) {
      expectIgnored(a, 'c', late)
    }
    a.propose(1)
    a.forget()
    a.from('c', reply({ id, index: 4 }))
    expect(a.take('append', 'c')).toMatchObject([{ prevIndex: 4, entries: [{ index: 5 }] }])
  })

  test('probes once for a row of refusals, and not for one that an acknowledgement overtook', () => {
    const a = leader()
    for (const size of [1, 1, 1]) a.propose(size)
    const sent = a.take('append')
    const answer = (to: string, at: number, ok: boolean): void => {
      const id = sent.filter((message) => message.to === to)[at]?.id ?? 0
      a.from(to, reply({ id, ok, index: at + (ok ? 2 : 1), hint: 1, hintTerm: 1 }))
    }
    answer('b', 1, false)
    answer('b', 2, false)
    answer('c', 2, true)
    answer('c', 1, false)
    expect(a.take('append')).toMatchObject([{ to: 'b', prevIndex: 1 }])
  })

  test('probes at once a member that asks for a leader', () => {
    const a = leader()
    a.from('b', { type: 'wake', term: 1 })
    a.from('b', { type: 'wake', term: 1 })
    expect(a.take('append')).toMatchObject([{ to: 'b', prevIndex: 1, entries: [] }])
  })

  test('sends no probe and no commit index by itself while entries stream', () => {
    const a = leader()
    a.answering = []
    a.runTo(600)
    a.propose(1)
    a.propose(1)
    a.sync()
    a.take('append')
    a.answer('b', 1)
    a.runTo(700)
    a.answer('b', 1)
    expect([a.status.commitIndex, a.take('commit'), a.take('append')]).toEqual([2, [], []])
  })

  test('sends a new witness no commands once that is committed', () => {
    const a = leader({ members: withLearner })
    a.change({ ...abcl, witnesses: ['l'] })
    a.propose(1)
    a.settle()
    a.propose(1)
    const kinds = a.take('append', 'l').flatMap(({ entries }) => entries.map(({ kind }) => kind))
    expect(kinds).toEqual(['membership', 'command', 'noop'])
  })

  test('sends its removal to a candidate only after an entry that both have', () => {
    const a = leader()
    for (const lastTerm of [0, 1]) {
      a.from('x', vote({ candidate: 'x', pre: true, lastIndex: 1, lastTerm }))
      expect(a.take('append', 'x')).toHaveLength(lastTerm)
    }
  })

  test('without a quorum names no successor that lacks entries', () => {
    const a = leader({ members: { voters: ['a', 'b', 'c', 'd', 'e'] } })
    a.answering = ['b']
    a.runTo(1_400)
    a.propose(1)
    a.runTo(1_500)
    expect([a.status.role, a.take('timeoutNow')]).toEqual(['follower', []])
  })

  test('chooses the longest log of a voter that can lead, wherever it is in the list', () => {
    const a = leader({ members: { voters: ['a', 'b', 'c', 'd'], witnesses: ['b'] } })
    a.runTo(600)
    a.propose(1)
    for (const peer of ['b', 'c']) a.answer(peer)
    a.transfer()
    expect(a.take('timeoutNow')).toMatchObject([{ to: 'c' }])
  })

  test('does not replace a requested transfer by one to a higher priority', () => {
    const a = leader()
    a.reports = { b: { priority: 5 } }
    a.runTo(2_400)
    const transfer = a.transfer('c')
    a.runTo(3_400)
    expect([transfer.outcome, a.take('timeoutNow')]).toMatchObject(['TIMEOUT', [{ to: 'c' }]])
  })
})

describe('a promotion', () => {
  test('of a learner that lags writes nothing until it has caught up', () => {
    const a = leader({ members: withLearner, options: { promoteLagEntries: 0 } })
    a.propose(1)
    const change = a.change(abcl)
    expect(a.status.lastIndex).toBe(2)
    a.settle()
    expect([change.outcome, a.status.membership.version]).toEqual(['done', 2])
  })

  test('waits until the new learner is committed, and goes on at once', () => {
    const a = leader()
    a.change(abcl)
    a.sync()
    a.answer('l')
    expect(a.status.membership.version).toBe(2)
    a.answer('b')
    expect(a.status.membership).toMatchObject({ version: 3, ...abcl })
  })

  test('waits until the learner has the last membership', () => {
    const a = leader({ members: withLearner })
    a.answering = ['b', 'c']
    a.change({ ...abc, learners: ['l', 'm'] })
    a.settle()
    a.change(abcl)
    expect(a.status.membership.voters).toEqual(abc.voters)
  })

  test('waits for the end of a transfer', () => {
    const a = leader()
    const change = a.change(abcl)
    a.transfer('b')
    a.answering = ['b', 'c', 'l']
    a.runTo(1_499)
    expect(a.status.membership.version).toBe(2)
    a.runTo(1_600)
    expect(change.outcome).toBe('done')
  })

  test('waits for a learner that lost its state', () => {
    const a = leader({ members: withLearner })
    a.reports = { l: { blank: 7 } }
    a.runTo(1_000)
    a.change(abcl)
    a.runTo(2_000)
    expect(a.status.membership.voters).toEqual(abc.voters)
  })
})

describe('a peer that lost its state', () => {
  const vouched = (a: Driven): number | undefined => a.take('heartbeat', 'c').at(-1)?.vouch

  test('is readmitted once a new entry is committed without it, and for each loss anew', () => {
    const a = leader()
    for (const blank of [7, 8]) {
      a.reports = { c: { blank } }
      a.answering = ['c']
      const { commitIndex } = a.status
      a.runTo(a.now + 400)
      expect([vouched(a), a.status.lastIndex]).toEqual([0, commitIndex + 1])
      a.answering = ['b', 'c']
      a.runTo(a.now + 200)
      expect([vouched(a), a.status.membership.version]).toEqual([blank, 1])
    }
  })

  test('has no match, and does not count again for an answer from before the loss', () => {
    const a = leader()
    a.answering = []
    a.runTo(600)
    a.propose(1)
    a.sync()
    a.from('c', reply({ id: 2, blank: 7 }))
    expect(a.status.peers[1]).toMatchObject({ state: 'probe', matchIndex: 0 })
    a.answer('c')
    expect([a.status.commitIndex, a.transfer('c').outcome]).toEqual([1, 'INVALID_ARGUMENT'])
  })

  test('keeps the group awake, and adds no entry during a transfer', () => {
    const a = leader({ options: { hibernateAfterMs: 1_000 } })
    a.reports = { c: { blank: 7 } }
    a.transfer('b')
    a.runTo(1_400)
    expect(a.status.lastIndex).toBe(1)
    a.runTo(5_000)
    expect(a.take('heartbeat').some(({ hibernate }) => hibernate)).toBe(false)
  })

  test.each([
    [['a', 'b', 'c'], 'leader'],
    [['a', 'b', 'c', 'd'], 'follower'],
  ])('as the last of a quorum of %j leaves a %s', (voters, role) => {
    const a = leader({ members: { voters } })
    a.reports = { c: { blank: 7 } }
    a.answering = ['c', 'd']
    a.runTo(1_500)
    expect(a.status.role).toBe(role)
  })
})

describe('a former witness', () => {
  /** Whether the last hard state that was written says that commands are missing. */
  function isFlagged(a: Driven): boolean {
    const bytes = a.history.findLast(({ persist }) => persist?.hardState)?.persist?.hardState
    return bytes !== undefined && decode(hardStateCodec, bytes).lacksCommands
  }

  /** The entry 4 has made it a learner. */
  function former(): Driven {
    const a = follower({ members: { ...abc, witnesses: ['a'] } })
    a.from('b', append(1, [3, 1], [membersAt(4, { voters: ['b', 'c'], learners: ['a'] })], 3))
    a.sync()
    a.from('b', heartbeat({ commit: 3 }))
    return a
  }

  test('stores that it lacks commands, and asks for a snapshot after its last membership', () => {
    const a = former()
    expect([isFlagged(a), a.take('refill')]).toMatchObject([true, [{ to: 'b', index: 4 }]])
    expect(a.take('heartbeatReply')[0]?.blank).toBeGreaterThan(0)
  })

  test.each<[MembershipTarget, boolean]>([
    [{ voters: ['b', 'c'], learners: ['a'] }, false],
    [{ ...abc, witnesses: ['a'] }, true],
    [{ voters: ['b', 'c'] }, true],
  ])('after a snapshot with %j still lacks them: %s', (target, lacks) => {
    const a = former()
    const snapshot = { ...snapshotAt(9, 1), membership: membershipOf(target, 9) }
    a.from('b', { ...offer(9), snapshot })
    a.step({ type: 'snapshotFetched', snapshot })
    const outcome = lacks ? 'NOT_SUPPORTED' : undefined
    expect([isFlagged(a), a.read('quorum').outcome]).toEqual([lacks, outcome])
  })
})
