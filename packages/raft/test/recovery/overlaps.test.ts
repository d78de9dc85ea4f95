// Messages, snapshots and calls that reach a replica while another operation is in progress.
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
  test.each<[string, RaftMessage]>([
    ['a heartbeat', heartbeat({ commit: 4 })],
    ['a commit message', { type: 'commit', term: 1, commit: 4 }],
    ['a timeoutNow message', { type: 'timeoutNow', term: 1 }],
    ['a snapshot offer', offer(9)],
    ['a read request', { type: 'read', term: 1, token: 1, lease: true }],
    ['a state transfer request', { type: 'refill', term: 1, index: 0 }],
    [
      'a vote for an unknown candidate',
      { type: 'voteReply', term: 1, pre: false, granted: true, candidate: 'x', voter: 'c' },
    ],
  ])('ignores %s from another follower', (_name, message) => {
    const a = follower()
    a.from('b', append(1, [3, 1], entriesOf(4, 1)))
    expectIgnored(a, 'c', message)
  })

  test('ignores a snapshot offer with an impossible term or index', () => {
    for (const message of [offer(9, 2), offer(2 ** 53 - 2)]) expectIgnored(follower(), 'b', message)
  })

  test('acknowledges an offered snapshot without fetching it if the log already has those entries', () => {
    const a = follower()
    a.from('c', { ...offer(9), term: 0 })
    expect(a.take('heartbeatReply')).toMatchObject([{ to: 'c', term: 1 }])
    a.from('b', append(1, [3, 1], entriesOf(4, 1, 1)))
    expect(a.from('b', offer(4)).sendAfterPersist).toMatchObject([
      { message: { ok: true, id: 7, index: 4 } },
    ])
  })

  test("does not send a new leader the acknowledgement for the previous leader's snapshot", () => {
    const a = follower()
    a.from('b', offer(9))
    a.from('c', heartbeat({ term: 2 }))
    const { install } = a.step({ type: 'snapshotFetched', snapshot: snapshotAt(9, 1) })
    expect([install?.index, a.take('appendReply')]).toEqual([9, []])
  })

  test('that has become the leader does not install a fetched snapshot', () => {
    const a = follower()
    a.from('b', offer(9))
    a.win()
    const { install } = a.step({ type: 'snapshotFetched', snapshot: snapshotAt(9, 1) })
    expect([install, a.status.lastIndex]).toEqual([undefined, 4])
  })

  test('stores a second snapshot at the same index, but not at a lower index', () => {
    const a = follower()
    a.snapshot(2, 0)
    expect(a.snapshot(2, 0).persist).toMatchObject({ snapshot: { index: 2 } })
    expect(a.snapshot(1, 0).persist).toBeUndefined()
  })

  test('whose term jumps by two applies committed entries only once the new term is durable', () => {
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
    ["hibernates if its log ends at the leader's commit index", 3, 3, 3, true],
    ["does not hibernate if its log ends before the leader's commit index", 3, 3, 4, false],
    ["does not hibernate if its log extends beyond the leader's commit index", 4, 3, 3, false],
  ])('%s', (_name, last, commit, leaderCommit, does) => {
    const a = follower()
    if (last === 4) a.from('b', append(1, [3, 1], entriesOf(4, 1)))
    a.from('b', heartbeat({ hibernate: true, commit, leaderCommit }))
    expect(a.take('heartbeatReply')).toMatchObject([{ hibernating: does }])
  })

  test('that woke from hibernation does not postpone its campaign when further requests arrive', () => {
    const a = follower()
    a.from('b', heartbeat({ hibernate: true, commit: 3, leaderCommit: 3 }))
    a.propose(1)
    a.runTo(1_000)
    a.propose(1)
    expect([a.core.wakeAt, a.take('wake').length]).toEqual([1_500, 1])
  })

  test('that was removed stops campaigning once the removal is known to be committed', () => {
    const campaigns = [3, 4].map((commit) => {
      const a = follower()
      a.from('b', append(1, [3, 1], [membersAt(4, { voters: ['b', 'c'] })], commit))
      a.runTo(5_000)
      return a.take('vote').length > 0
    })
    expect(campaigns).toEqual([true, false])
  })

  test('starts campaigning only when a log entry promotes it from learner to voter', () => {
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
    ['ignores the term of a non-member candidate if checkQuorum is on', true, 1],
    ['adopts the term of a non-member candidate if checkQuorum is also off', false, 2],
  ])('with preVote off %s', (_name, checkQuorum, term) => {
    const a = follower({ options: { preVote: false, checkQuorum } })
    a.runTo(1_200)
    a.from('x', vote({ candidate: 'x', lastIndex: 2 }))
    expect(a.status.epoch).toBe(term)
  })

  test('that has not voted in the current term grants a pre-vote for that term', () => {
    const a = new Driven({ recovered: stored([1], { term: 2 }) })
    a.runTo(1_000)
    a.from('c', vote({ pre: true }))
    expect(a.take('voteReply')).toMatchObject([{ granted: true }])
    expect(a.from('c', vote()).persist?.hardState).toBeDefined()
  })
})

describe('a replica', () => {
  const members = { voters: ['b', 'c'], learners: ['a', 'l'] }

  test.each([
    ['wakes its peers by default', undefined, ['b', 'c', 'l']],
    ['does not wake its peers if hibernation is disabled', 0, []],
  ])('that restarts as a learner %s', (_name, hibernateAfterMs, asked) => {
    const recovered = stored([1], { initial: membershipOf(members) })
    const a = new Driven({ recovered, options: { hibernateAfterMs } })
    a.step({ type: 'peerReachable', peer: 'b' })
    a.runTo(500)
    expect(a.take('wake').map(({ to }) => to)).toEqual(asked)
  })

  test('that lost its disk asks each newly connected peer for the leader until a leader is known', () => {
    const a = new Driven({ joins: true })
    expect([a.core.wakeAt, a.step({ type: 'tick' }).persist?.seq]).toEqual([0, 1])
    a.step({ type: 'peerReachable', peer: 'c' })
    a.from('b', heartbeat())
    a.step({ type: 'peerReachable', peer: 'b' })
    expect(a.take('wake').map(({ to }) => to)).toEqual(['c'])
  })

  test('that lost its disk campaigns again only once its readmission is durable', () => {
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

  test("that restarts with a witness's log (no commands) neither serves reads nor campaigns", () => {
    const a = new Driven({ recovered: stored([1, 1], { lacksCommands: true, commit: 2 }) })
    expect(a.step({ type: 'tick' }).apply).toMatchObject([{ kind: 'noop' }, { kind: 'noop' }])
    expect(a.read('quorum').outcome).toBe('NOT_SUPPORTED')
    expect(a.snapshot(2).persist).toBeUndefined()
    a.runTo(20_000)
    expect(a.take('vote')).toEqual([])
  })

  test.each(["the leader's response", 'a tick'])(
    'that became a witness rejects its pending read after %s',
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

describe('during a state transfer,', () => {
  function confirmed(a: Driven, index: number): Call {
    const read = a.read('quorum')
    a.from('b', { type: 'readReply', term: 1, token: a.take('read')[0]?.token ?? 0, index })
    return read
  }

  test('a read waits until the snapshot is applied', () => {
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

  test('the oldest read fails with LIMIT_EXCEEDED if too many reads are waiting', () => {
    const a = follower({ limits: { pendingCallsMax: 2 } })
    a.refill()
    const reads = [confirmed(a, 1), confirmed(a, 2), confirmed(a, 3)]
    a.runTo(11_000)
    expect(reads.map(({ outcome }) => outcome)).toEqual(['LIMIT_EXCEEDED', 2, 3])
  })

  test('the replica requests a newer snapshot after three failed fetches', () => {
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

  test('the replica requests no snapshot while it has no leader', () => {
    const a = new Driven()
    a.refill()
    a.runTo(1_000)
    expect(a.take('refill')).toEqual([])
  })

  test('the replica does not campaign until the snapshot is installed', () => {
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

  test('the leader ignores a snapshot request while transferring leadership, or for an uncommitted index', () => {
    const a = leader()
    a.transfer('c')
    expectIgnored(a, 'b', { type: 'refill', term: 1, index: 1 })
    const b = leader()
    b.propose(1)
    expectIgnored(b, 'b', { type: 'refill', term: 1, index: 2 })
  })
})

describe('a leader', () => {
  test('that is the only voter confirms reads only once its first entry is durable', () => {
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

  test("completes its predecessor's joint membership change before it accepts another change", () => {
    const a = follower()
    a.from('b', append(1, [3, 1], [membersAt(4, { voters: ['a', 'b'] }, { outgoing: abc.voters })]))
    a.win()
    a.answer('b')
    expect([a.status.membership.outgoing, a.change(abc).outcome]).toEqual([[], 'CONFLICT'])
    a.answering = ['b']
    a.settle()
    expect(a.change(abc)).toEqual({})
  })

  test('offers its stored snapshot after a restart', () => {
    const snapshot = snapshotAt(2, 1)
    const recovered = { ...stored([1, 1, 1]), snapshot, firstIndex: 3 }
    const a = new Driven({ recovered, appliedIndex: 2 })
    a.win()
    a.from('b', reply({ term: 2, ok: false, index: 3 }))
    expect(a.take('snapshotOffer')).toMatchObject([{ to: 'b', snapshot }])
  })

  test("offers a snapshot if a slow follower's unsent entries have been compacted", () => {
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

  test('sends only one new append in response to a series of rejected appends', () => {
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

  test('sends an empty append at once to a member that sends a wake message', () => {
    const a = leader()
    a.from('b', { type: 'wake', term: 1 })
    a.from('b', { type: 'wake', term: 1 })
    expect(a.take('append')).toMatchObject([{ to: 'b', prevIndex: 1, entries: [] }])
  })

  test('sends no empty append or separate commit message while entries are in flight', () => {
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

  test('stops sending commands to a new witness once the membership change is committed', () => {
    const a = leader({ members: withLearner })
    a.change({ ...abcl, witnesses: ['l'] })
    a.propose(1)
    a.settle()
    a.propose(1)
    const kinds = a.take('append', 'l').flatMap(({ entries }) => entries.map(({ kind }) => kind))
    expect(kinds).toEqual(['membership', 'command', 'noop'])
  })

  test("sends entries to a removed candidate only if the candidate's last entry matches the leader's log", () => {
    const a = leader()
    for (const lastTerm of [0, 1]) {
      a.from('x', vote({ candidate: 'x', pre: true, lastIndex: 1, lastTerm }))
      expect(a.take('append', 'x')).toHaveLength(lastTerm)
    }
  })

  test('that loses its quorum does not hand over to a successor that lacks entries', () => {
    const a = leader({ members: { voters: ['a', 'b', 'c', 'd', 'e'] } })
    a.answering = ['b']
    a.runTo(1_400)
    a.propose(1)
    a.runTo(1_500)
    expect([a.status.role, a.take('timeoutNow')]).toEqual(['follower', []])
  })

  test('transfers leadership to the voter with the longest log, and skips a witness', () => {
    const a = leader({ members: { voters: ['a', 'b', 'c', 'd'], witnesses: ['b'] } })
    a.runTo(600)
    a.propose(1)
    for (const peer of ['b', 'c']) a.answer(peer)
    a.transfer()
    expect(a.take('timeoutNow')).toMatchObject([{ to: 'c' }])
  })

  test('does not replace a requested transfer with a transfer to a voter of higher priority', () => {
    const a = leader()
    a.reports = { b: { priority: 5 } }
    a.runTo(2_400)
    const transfer = a.transfer('c')
    a.runTo(3_400)
    expect([transfer.outcome, a.take('timeoutNow')]).toMatchObject(['TIMEOUT', [{ to: 'c' }]])
  })
})

describe('the promotion of a learner', () => {
  test('writes no entry until the learner has caught up', () => {
    const a = leader({ members: withLearner, options: { promoteLagEntries: 0 } })
    a.propose(1)
    const change = a.change(abcl)
    expect(a.status.lastIndex).toBe(2)
    a.settle()
    expect([change.outcome, a.status.membership.version]).toEqual(['done', 2])
  })

  test('waits until the entry that adds the learner is committed', () => {
    const a = leader()
    a.change(abcl)
    a.sync()
    a.answer('l')
    expect(a.status.membership.version).toBe(2)
    a.answer('b')
    expect(a.status.membership).toMatchObject({ version: 3, ...abcl })
  })

  test('waits until the learner has the latest membership entry', () => {
    const a = leader({ members: withLearner })
    a.answering = ['b', 'c']
    a.change({ ...abc, learners: ['l', 'm'] })
    a.settle()
    a.change(abcl)
    expect(a.status.membership.voters).toEqual(abc.voters)
  })

  test('waits until a leadership transfer has ended', () => {
    const a = leader()
    const change = a.change(abcl)
    a.transfer('b')
    a.answering = ['b', 'c', 'l']
    a.runTo(1_499)
    expect(a.status.membership.version).toBe(2)
    a.runTo(1_600)
    expect(change.outcome).toBe('done')
  })

  test('waits if the learner has lost its disk', () => {
    const a = leader({ members: withLearner })
    a.reports = { l: { blank: 7 } }
    a.runTo(1_000)
    a.change(abcl)
    a.runTo(2_000)
    expect(a.status.membership.voters).toEqual(abc.voters)
  })
})

describe('a voter that lost its disk', () => {
  const vouched = (a: Driven): number | undefined => a.take('heartbeat', 'c').at(-1)?.vouch

  test('is readmitted only after the other voters commit a new entry', () => {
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

  test('has its match index reset to 0 by the leader', () => {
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

  test('keeps the group from hibernating until it is readmitted', () => {
    const a = leader({ options: { hibernateAfterMs: 1_000 } })
    a.reports = { c: { blank: 7 } }
    a.transfer('b')
    a.runTo(1_400)
    expect(a.status.lastIndex).toBe(1)
    a.runTo(5_000)
    expect(a.take('heartbeat').some(({ hibernate }) => hibernate)).toBe(false)
  })

  test.each([
    ['helps the leader pass its quorum check in a group of three', ['a', 'b', 'c'], 'leader'],
    [
      'does not help the leader pass its quorum check in a group of four',
      ['a', 'b', 'c', 'd'],
      'follower',
    ],
  ])('%s', (_name, voters, role) => {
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

  test('requests a snapshot to replace the commands that its log lacks', () => {
    const a = former()
    expect([isFlagged(a), a.take('refill')]).toMatchObject([true, [{ to: 'b', index: 4 }]])
    expect(a.take('heartbeatReply')[0]?.blank).toBeGreaterThan(0)
  })

  test.each<[string, MembershipTarget, boolean]>([
    [
      'recovers its state from a snapshot that lists it as a learner',
      { voters: ['b', 'c'], learners: ['a'] },
      false,
    ],
    [
      'does not recover its state from a snapshot that lists it as a witness',
      { ...abc, witnesses: ['a'] },
      true,
    ],
    [
      'does not recover its state from a snapshot that does not list it as a member',
      { voters: ['b', 'c'] },
      true,
    ],
  ])('%s', (_name, target, lacks) => {
    const a = former()
    const snapshot = { ...snapshotAt(9, 1), membership: membershipOf(target, 9) }
    a.from('b', { ...offer(9), snapshot })
    a.step({ type: 'snapshotFetched', snapshot })
    const outcome = lacks ? 'NOT_SUPPORTED' : undefined
    expect([isFlagged(a), a.read('quorum').outcome]).toEqual([lacks, outcome])
  })
})
