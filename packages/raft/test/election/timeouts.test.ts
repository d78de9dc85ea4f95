// When a replica campaigns, votes, steps down and hibernates. Deadlines are checked just before and when they expire.
import { describe, expect, test } from 'vitest'
import type { RaftMessage, VoteRequest } from '../../src/index.ts'
import { raft } from '../../src/index.ts'
import { abc, Driven, follower, heartbeat, leader, stored, vote } from '../support/driven.ts'
import { append, entriesOf, snapshotAt } from '../edges/edge-bench.ts'

function grants(a: Driven, fields: Partial<VoteRequest> = {}): boolean {
  a.from(fields.candidate ?? 'c', vote(fields))
  return a.take('voteReply').some(({ granted }) => granted)
}

function expectCampaignAt(a: Driven, time: number): void {
  a.runTo(time - 1)
  a.step({ type: 'tick' })
  expect(a.take('vote')).toEqual([])
  a.runTo(time)
  expect(a.take('vote').map(({ to }) => to)).toEqual(['b', 'c'])
}

describe('a replica', () => {
  test.each([
    ['one election timeout if its random delay is zero', undefined, 0, 1_000],
    [
      'almost two election timeouts if its random delay is near the maximum',
      undefined,
      0.875,
      1_875,
    ],
    ['the configured election timeout plus its random delay', 400, 0.5, 600],
  ])('campaigns after %s', (_name, electionTimeoutMs, fraction, at) => {
    const a = follower({ options: { electionTimeoutMs }, fraction })
    expectCampaignAt(a, at)
    expect(a.status).toMatchObject({ role: 'candidate', leader: undefined, epoch: 1 })
    expectCampaignAt(a, 2 * at)
  })

  test.each<[string, RaftMessage]>([
    ['a heartbeat', heartbeat()],
    ['an append that matches its log', append(1, [3, 1], [])],
    ['an append that does not match its log', append(1, [9, 1], [])],
    ['a commit message', { type: 'commit', term: 1, commit: 3 }],
    ['a read reply', { type: 'readReply', term: 1, token: 1, index: 3 }],
    [
      'a snapshot offer',
      { type: 'snapshotOffer', term: 1, id: 2, snapshot: snapshotAt(9, 1), others: [] },
    ],
  ])('restarts its election timer when its leader sends %s', (_name, message) => {
    const a = follower()
    a.runTo(700)
    a.from('b', message)
    expectCampaignAt(a, 2_200)
  })

  test('does not delay its campaign for a heartbeat from an earlier term', () => {
    const a = follower()
    a.runTo(700)
    a.from('c', heartbeat({ term: 0 }))
    expect(a.take('heartbeatReply')).toMatchObject([{ to: 'c', term: 1, round: 0 }])
    expectCampaignAt(a, 1_500)
  })

  test('campaigns sooner after its first start than after a restart', () => {
    expectCampaignAt(new Driven(), 500)
    expectCampaignAt(new Driven({ recovered: stored([1]) }), 1_500)
  })

  test.each<[string, Partial<VoteRequest>, number]>([
    ['restarts its election timer after granting a vote', {}, 2_700],
    ['does not restart its election timer after refusing a vote', { lastIndex: 2 }, 1_500],
    ['does not restart its election timer after granting a pre-vote', { pre: true }, 1_500],
  ])('%s', (_name, request, at) => {
    const a = follower()
    a.runTo(1_200)
    a.from('c', vote(request))
    expectCampaignAt(a, at)
  })

  test('that resumes from a process pause waits for queued messages before campaigning', () => {
    const a = follower()
    a.now = 9_000
    a.step({ type: 'tick' })
    expectCampaignAt(a, 9_500)
  })

  test('that is told to avoid leading delays its campaign by two election timeouts', () => {
    const a = follower({ options: { priority: 7 } })
    for (const avoid of [true, false]) {
      a.core.avoidLeading?.(avoid)
      a.from('b', heartbeat())
      expect(a.take('heartbeatReply')).toMatchObject([{ priority: avoid ? 0 : 7 }])
      expect(a.core.wakeAt).toBe(avoid ? 3_500 : 1_500)
    }
  })

  test('with priority 0 campaigns only after more than five consecutive election timeouts', () => {
    const a = follower({ options: { priority: 0 } })
    a.runTo(4 * 1_500)
    a.from('b', heartbeat())
    expectCampaignAt(a, 9 * 1_500 + 3_500)
    a.from('b', heartbeat())
    expectCampaignAt(a, a.now + 5 * 1_500 + 3_500)
  })

  test('never campaigns as a learner or a witness', () => {
    for (const members of [
      { voters: ['b', 'c'], learners: ['a'] },
      { ...abc, witnesses: ['a'] },
    ]) {
      const a = follower({ members, options: { priority: 7 } })
      a.from('b', heartbeat())
      a.from('b', { type: 'timeoutNow', term: 1 })
      a.runTo(60_000)
      expect(a.take('vote')).toEqual([])
      expect(a.take('heartbeatReply')).toMatchObject([{ priority: 0 }])
      expect(a.status.role).toBe('learners' in members ? 'learner' : 'follower')
    }
  })

  test('created by raft().alone campaigns at once as the only voter, even with priority 0', () => {
    const members = { voters: ['a'] }
    const factory = raft({ priority: 0, heartbeatIntervalMs: 70 })
    const [waits, alone] = [factory, factory.alone ?? factory].map((each) => {
      const a = new Driven({ factory: each, members })
      a.runTo(0)
      return [a.status.role, a.core.wakeAt]
    })
    expect(waits).toEqual(['follower', 1_500])
    expect(alone).toEqual(['leader', 70])
  })

  test('that is the only voter campaigns only once, however slow its disk is', () => {
    const a = new Driven({ members: { voters: ['a'] } })
    for (let ticks = 0; ticks < 4; ticks++) {
      a.now = a.core.wakeAt
      a.step({ type: 'tick' })
    }
    a.sync()
    expect(a.status).toMatchObject({ role: 'leader', epoch: 1 })
  })
})

describe('a campaign', () => {
  test.each([
    ['starts with a pre-vote by default', undefined, 1],
    ['starts with a pre-vote if preVote is true', true, 1],
    ['skips the pre-vote if preVote is false', false, 2],
  ])('%s', (_name, preVote, epoch) => {
    const a = follower({ options: { preVote }, members: { ...abc, learners: ['l'] } })
    a.now = 1_500
    const { persist, send, sendAfterPersist } = a.step({ type: 'tick' })
    const pre = epoch === 1
    expect([a.status.epoch, persist === undefined]).toEqual([epoch, pre])
    expect(pre ? sendAfterPersist : send).toEqual([])
    expect(a.take('vote')).toEqual(
      ['b', 'c'].map((to) => ({ ...vote({ candidate: 'a', pre }), to })),
    )
  })

  test.each([
    ['pre-vote request', true],
    ['vote request', false],
  ])('ends once a majority has refused the %s', (_name, preVote) => {
    const a = follower({ options: { preVote } })
    a.runTo(1_500)
    const roles = ['b', 'b', 'c'].map((voter) => {
      const term = a.status.epoch
      a.from(voter, {
        type: 'voteReply',
        term,
        pre: preVote,
        granted: false,
        candidate: 'a',
        voter,
      })
      return a.status.role
    })
    expect(roles).toEqual(['candidate', 'candidate', 'follower'])
  })

  test('ignores a pre-vote that was granted for another term', () => {
    const a = follower()
    a.runTo(1_500)
    const epochs = [1, 3, 2, 2].map((term, at) => {
      const voter = at === 3 ? 'c' : 'b'
      a.from(voter, { type: 'voteReply', term, pre: true, granted: true, candidate: 'a', voter })
      a.sync()
      return a.status.epoch
    })
    expect([epochs, a.status.role]).toEqual([[1, 1, 2, 2], 'candidate'])
  })
})

describe('a voter', () => {
  test.each([
    ['pre-vote requests', true],
    ['vote requests', false],
  ])('refuses %s for one election timeout after hearing from the leader', (_name, pre) => {
    const a = follower({ options: { electionTimeoutMs: 400 } })
    a.runTo(399)
    expect([grants(a, { pre }), a.status.epoch]).toEqual([false, 1])
    a.runTo(400)
    expect([grants(a, { pre }), a.status.epoch]).toEqual([true, pre ? 1 : 2])
  })

  test('refuses to vote for one election timeout after a restart', () => {
    const a = new Driven({ recovered: stored([1, 1, 1]), options: { electionTimeoutMs: 400 } })
    a.runTo(399)
    expect(grants(a)).toBe(false)
    a.runTo(400)
    expect(grants(a)).toBe(true)
  })

  test('votes without delay if leadership is being transferred, the candidate is its leader, or checkQuorum is off', () => {
    expect(grants(follower(), { transfer: true })).toBe(true)
    expect(grants(new Driven({ recovered: stored([1]) }), { transfer: true })).toBe(true)
    expect(grants(follower(), { candidate: 'b' })).toBe(true)
    expect(grants(follower({ options: { checkQuorum: false } }))).toBe(true)
  })

  test('does not vote for a second candidate in the same term after a restart', () => {
    const a = new Driven({ recovered: stored([1, 1, 1], { term: 2, vote: 'b' }) })
    a.runTo(1_000)
    expect([grants(a), grants(a, { pre: true })]).toEqual([false, false])
    expect([grants(a, { candidate: 'b' }), grants(a, { term: 3 })]).toEqual([true, true])
  })

  test('tells the leader for two election timeouts that a member has requested a pre-vote', () => {
    const a = follower()
    for (const candidate of ['c', 'x']) grants(a, { pre: true, candidate })
    const starved = [1_000, 1_999, 2_000].map((time) => {
      a.runTo(time)
      a.from('b', heartbeat())
      return a.take('heartbeatReply')[0]?.starved
    })
    expect(starved).toEqual([['c'], ['c'], []])
  })
})

describe('a leader', () => {
  test.each([
    ['100 ms by default', undefined, [600, 700, 800]],
    ['the configured heartbeat interval', 130, [520, 650, 780]],
  ])('sends heartbeats at multiples of %s', (_name, heartbeatIntervalMs, expected) => {
    const a = leader({ options: { heartbeatIntervalMs }, members: { ...abc, learners: ['l'] } })
    for (const time of expected) {
      a.runTo(time - 1)
      a.step({ type: 'tick' })
      expect(a.take('heartbeat')).toEqual([])
      a.runTo(time)
      expect(a.take('heartbeat').map(({ to }) => to)).toEqual(['b', 'c', 'l'])
    }
  })

  test.each([
    ['steps down by default', undefined],
    ['keeps leading if checkQuorum is false', false],
  ])('that hears from no voter %s', (_name, checkQuorum) => {
    const a = leader({ options: { checkQuorum }, members: { ...abc, learners: ['l', 'm'] } })
    a.runTo(1_000)
    a.answering = ['l', 'm']
    a.runTo(1_999)
    expect(a.status.role).toBe('leader')
    a.runTo(2_000)
    expect(a.status).toMatchObject(
      checkQuorum === false
        ? { role: 'leader', leader: 'a', epoch: 1 }
        : { role: 'follower', leader: undefined, epoch: 1, peers: [] },
    )
  })

  test('in joint consensus steps down if a majority of the old voters does not respond', () => {
    const a = leader({ members: { ...abc, learners: ['d', 'e'] } })
    a.answering = ['d', 'e']
    const change = a.change({ voters: ['a', 'd', 'e'] })
    a.runTo(1_500)
    expect([a.status.role, change.outcome]).toEqual(['follower', 'OUTCOME_UNKNOWN'])
  })

  test('with commitSlack 1 keeps leading while only one of four other voters responds', () => {
    const members = { voters: ['a', 'b', 'c', 'd', 'e'] }
    const a = leader({ options: { commitSlack: 1 }, members })
    a.answering = ['b']
    a.runTo(5_000)
    expect([a.status.role, a.read('lease').outcome]).toEqual(['leader', 1])
  })

  test("reports a peer as active for one election timeout after the peer's last message", () => {
    const a = leader()
    a.answering = ['b']
    a.propose(1)
    const active = [1_499, 1_500].map((time) => {
      a.runTo(time)
      a.step({ type: 'tick' })
      return a.status.peers[1]?.active
    })
    expect(active).toEqual([true, false])
    expect(a.status.peers).toMatchObject([
      { id: 'b', state: 'replicate', matchIndex: 2, nextIndex: 3, active: true },
      { id: 'c', state: 'replicate', matchIndex: 1, nextIndex: 3, active: false },
    ])
  })
})

test('step() returns statusChanged when the role, leader, term or membership changes', () => {
  const a = follower({ options: { checkQuorum: false } })
  const changed = (from: string, message: RaftMessage): boolean =>
    a.from(from, message).statusChanged
  expect(changed('b', append(1, [3, 1], entriesOf(4, 1), 4))).toBe(false)
  expect([changed('c', vote()), changed('c', vote({ term: 3 }))]).toEqual([true, true])
  expect(changed('c', vote({ term: 3 }))).toBe(false)
  a.now = a.core.wakeAt
  expect(a.step({ type: 'tick' }).statusChanged).toBe(true)
  const b = follower({ options: { checkQuorum: false } })
  b.from('c', vote())
  expect(b.from('c', heartbeat({ term: 2 })).statusChanged).toBe(true)
  const c = leader()
  c.change({ ...abc, learners: ['l'] })
  expect(c.history.at(-1)?.statusChanged).toBe(true)
  expect(c.step({ type: 'tick' }).statusChanged).toBe(false)
})

describe('in an idle group,', () => {
  const options = { hibernateAfterMs: 2_000 }
  const sleeps = (a: Driven): boolean => a.core.wakeAt === Number.POSITIVE_INFINITY

  function expectSleepAfter(a: Driven, time: number): void {
    a.runTo(time - 1)
    expect(a.take('heartbeat').some(({ hibernate }) => hibernate)).toBe(false)
    a.runTo(time + 100)
    expect(a.take('heartbeat').map(({ hibernate }) => hibernate)).toEqual([true, true])
    expect(sleeps(a)).toBe(true)
  }

  test.each([
    ['ten seconds by default', undefined, 10_500],
    ['the configured idle time', 2_000, 2_500],
  ])('the leader hibernates (stops its heartbeats) after %s', (_name, hibernateAfterMs, time) => {
    expectSleepAfter(leader({ options: { hibernateAfterMs } }), time)
  })

  test.each<[string, (a: Driven) => unknown]>([
    ['a proposal', (a) => a.propose(1)],
    ['a quorum read', (a) => a.read('quorum')],
    ['a lease read', (a) => a.read('lease')],
    ['a membership change', (a) => a.change(abc)],
    ["a follower's read", (a) => a.from('b', { type: 'read', term: 1, token: 1, lease: true })],
    [
      "a follower's state transfer request",
      (a) => a.from('b', { type: 'refill', term: 1, index: 0 }),
    ],
    ['a wake message from a member', (a) => a.from('b', { type: 'wake', term: 0 })],
  ])('%s wakes the leader and postpones its next hibernation', (_name, request) => {
    const a = leader({ options })
    a.runTo(1_000)
    request(a)
    a.settle()
    expectSleepAfter(a, 3_000)
    a.runTo(60_000)
    request(a)
    expect(a.take('heartbeat')).not.toEqual([])
    a.settle()
    expectSleepAfter(a, 62_000)
  })

  test('the leader hibernates only if hibernation is enabled and every member, including learners, agrees', () => {
    const members = { ...abc, learners: ['l'] }
    const off = leader({ options: { hibernateAfterMs: 0 } })
    const [silent, awake] = [leader({ options, members }), leader({ options, members })]
    silent.answering = ['b', 'c']
    awake.reports = { l: { hibernating: false } }
    for (const a of [off, silent, awake]) a.runTo(12_000)
    expect([off, silent, awake].map(sleeps)).toEqual([false, false, false])
    expect(silent.take('heartbeat').some(({ hibernate }) => hibernate)).toBe(false)
  })

  test.each<[string, (a: Driven) => unknown]>([
    ['a proposal', (a) => a.propose(1)],
    ['a read', (a) => a.read('quorum')],
    ['a state transfer request', (a) => a.refill()],
    ['a lost connection', (a) => a.step({ type: 'peerUnreachable', peer: 'b' })],
    ['a wake message from a member', (a) => a.from('c', { type: 'wake', term: 1 })],
    ['a pre-vote', (a) => a.from('c', vote({ pre: true }))],
  ])('%s makes a hibernating follower wake its leader instead of campaigning', (_name, request) => {
    const a = follower()
    a.from('b', heartbeat({ hibernate: true, commit: 3, leaderCommit: 3 }))
    expect(a.take('heartbeatReply')).toMatchObject([{ hibernating: true }])
    a.step({ type: 'peerUnreachable', peer: 'c' })
    expect(sleeps(a)).toBe(true)
    a.runTo(60_000)
    request(a)
    expect([a.take('wake'), a.take('vote')]).toMatchObject([[{ to: 'b' }], []])
    expect(a.core.wakeAt).toBeLessThanOrEqual(61_500)
  })

  test('the time until hibernation counts from the last commit, not from the last proposal', () => {
    const a = leader({ options })
    a.propose(1)
    a.runTo(599)
    a.answering = []
    a.runTo(900)
    a.answering = ['b', 'c']
    a.settle()
    expectSleepAfter(a, 2_900)
  })

  test('a pre-vote request wakes a hibernating leader, but does not postpone hibernation', () => {
    const a = leader({ options })
    a.runTo(1_000)
    a.from('c', vote({ pre: true }))
    expectSleepAfter(a, 2_500)
    a.from('c', vote({ pre: true }))
    expect([sleeps(a), a.status.role]).toEqual([false, 'leader'])
  })

  test('an append from the leader wakes a hibernating follower', () => {
    const a = follower()
    a.from('b', heartbeat({ hibernate: true, commit: 3, leaderCommit: 3 }))
    a.runTo(60_000)
    a.from('b', append(1, [3, 1], []))
    expectCampaignAt(a, 61_500)
  })
})
