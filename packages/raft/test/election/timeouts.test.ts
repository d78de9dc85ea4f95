// When a replica campaigns, votes, steps down and hibernates: each time from both sides.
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

describe('a replica campaigns', () => {
  test.each([
    [undefined, 0, 1_000],
    [undefined, 0.875, 1_875],
    [400, 0.5, 600],
  ])('with a timeout of %s and a fraction of %d after %d ms', (electionTimeoutMs, fraction, at) => {
    const a = follower({ options: { electionTimeoutMs }, fraction })
    expectCampaignAt(a, at)
    expect(a.status).toMatchObject({ role: 'candidate', leader: undefined, epoch: 1 })
    expectCampaignAt(a, 2 * at)
  })

  test.each<RaftMessage>([
    heartbeat(),
    append(1, [3, 1], []),
    append(1, [9, 1], []),
    { type: 'commit', term: 1, commit: 3 },
    { type: 'readReply', term: 1, token: 1, index: 3 },
    { type: 'snapshotOffer', term: 1, id: 2, snapshot: snapshotAt(9, 1), others: [] },
  ])('a timeout after the last $type of its leader', (message) => {
    const a = follower()
    a.runTo(700)
    a.from('b', message)
    expectCampaignAt(a, 2_200)
  })

  test('on time despite a leader of an earlier term', () => {
    const a = follower()
    a.runTo(700)
    a.from('c', heartbeat({ term: 0 }))
    expect(a.take('heartbeatReply')).toMatchObject([{ to: 'c', term: 1, round: 0 }])
    expectCampaignAt(a, 1_500)
  })

  test('within one timeout of its first start, and after one of a later start', () => {
    expectCampaignAt(new Driven(), 500)
    expectCampaignAt(new Driven({ recovered: stored([1]) }), 1_500)
  })

  test.each<[string, Partial<VoteRequest>, number]>([
    ['later after a vote that it grants', {}, 2_700],
    ['on time after a vote that it refuses', { lastIndex: 2 }, 1_500],
    ['on time after a pre-vote that it grants', { pre: true }, 1_500],
  ])('%s', (_name, request, at) => {
    const a = follower()
    a.runTo(1_200)
    a.from('c', vote(request))
    expectCampaignAt(a, at)
  })

  test('only after it had time for the messages from a pause of its process', () => {
    const a = follower()
    a.now = 9_000
    a.step({ type: 'tick' })
    expectCampaignAt(a, 9_500)
  })

  test('two timeouts later while it avoids leading, and reports a priority of 0', () => {
    const a = follower({ options: { priority: 7 } })
    for (const avoid of [true, false]) {
      a.core.avoidLeading?.(avoid)
      a.from('b', heartbeat())
      expect(a.take('heartbeatReply')).toMatchObject([{ priority: avoid ? 0 : 7 }])
      expect(a.core.wakeAt).toBe(avoid ? 3_500 : 1_500)
    }
  })

  test('with a priority of 0 after five timeouts in a row, and after all others', () => {
    const a = follower({ options: { priority: 0 } })
    a.runTo(4 * 1_500)
    a.from('b', heartbeat())
    expectCampaignAt(a, 9 * 1_500 + 3_500)
    a.from('b', heartbeat())
    expectCampaignAt(a, a.now + 5 * 1_500 + 3_500)
  })

  test('never as a learner or a witness', () => {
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

  test('at once in a group of its own, where only the priority is left out', () => {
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

  test('once where it is the only voter, however slow its disk is', () => {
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
    [undefined, 1],
    [true, 1],
    [false, 2],
  ])('with preVote %s begins in term %d, and asks no learner', (preVote, epoch) => {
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

  test.each([true, false])('with preVote %s ends once a majority has refused', (preVote) => {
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

  test('counts no pre-vote for another term, and no pre-vote as a vote', () => {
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
  test.each([true, false])('refuses for a timeout after its leader spoke, pre: %s', (pre) => {
    const a = follower({ options: { electionTimeoutMs: 400 } })
    a.runTo(399)
    expect([grants(a, { pre }), a.status.epoch]).toEqual([false, 1])
    a.runTo(400)
    expect([grants(a, { pre }), a.status.epoch]).toEqual([true, pre ? 1 : 2])
  })

  test('refuses for a timeout after a restart', () => {
    const a = new Driven({ recovered: stored([1, 1, 1]), options: { electionTimeoutMs: 400 } })
    a.runTo(399)
    expect(grants(a)).toBe(false)
    a.runTo(400)
    expect(grants(a)).toBe(true)
  })

  test('does not wait for a transfer, for its own leader, or without checkQuorum', () => {
    expect(grants(follower(), { transfer: true })).toBe(true)
    expect(grants(new Driven({ recovered: stored([1]) }), { transfer: true })).toBe(true)
    expect(grants(follower(), { candidate: 'b' })).toBe(true)
    expect(grants(follower({ options: { checkQuorum: false } }))).toBe(true)
  })

  test('keeps its vote over a restart, and repeats it', () => {
    const a = new Driven({ recovered: stored([1, 1, 1], { term: 2, vote: 'b' }) })
    a.runTo(1_000)
    expect([grants(a), grants(a, { pre: true })]).toEqual([false, false])
    expect([grants(a, { candidate: 'b' }), grants(a, { term: 3 })]).toEqual([true, true])
  })

  test('reports a member without a leader for two timeouts, but no stranger', () => {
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
    [undefined, [600, 700, 800]],
    [130, [520, 650, 780]],
  ])('sends heartbeats at multiples of an interval of %s', (heartbeatIntervalMs, expected) => {
    const a = leader({ options: { heartbeatIntervalMs }, members: { ...abc, learners: ['l'] } })
    for (const time of expected) {
      a.runTo(time - 1)
      a.step({ type: 'tick' })
      expect(a.take('heartbeat')).toEqual([])
      a.runTo(time)
      expect(a.take('heartbeat').map(({ to }) => to)).toEqual(['b', 'c', 'l'])
    }
  })

  test.each([undefined, false])('without answers of voters, checkQuorum: %s', (checkQuorum) => {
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

  test('needs answers of both halves in joint consensus', () => {
    const a = leader({ members: { ...abc, learners: ['d', 'e'] } })
    a.answering = ['d', 'e']
    const change = a.change({ voters: ['a', 'd', 'e'] })
    a.runTo(1_500)
    expect([a.status.role, change.outcome]).toEqual(['follower', 'OUTCOME_UNKNOWN'])
  })

  test('stays with as few answers as commitSlack allows', () => {
    const members = { voters: ['a', 'b', 'c', 'd', 'e'] }
    const a = leader({ options: { commitSlack: 1 }, members })
    a.answering = ['b']
    a.runTo(5_000)
    expect([a.status.role, a.read('lease').outcome]).toEqual(['leader', 1])
  })

  test('shows a peer as active for a timeout after its last message', () => {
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

test('a step reports a changed status for each of role, leader, term and members', () => {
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

describe('hibernation', () => {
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
    [undefined, 10_500],
    [2_000, 2_500],
  ])('begins after %s ms', (hibernateAfterMs, time) => {
    expectSleepAfter(leader({ options: { hibernateAfterMs } }), time)
  })

  test.each<[string, (a: Driven) => unknown]>([
    ['a proposal', (a) => a.propose(1)],
    ['a quorum read', (a) => a.read('quorum')],
    ['a lease read', (a) => a.read('lease')],
    ['a change of members', (a) => a.change(abc)],
    ["a follower's read", (a) => a.from('b', { type: 'read', term: 1, token: 1, lease: true })],
    ["a follower's refill", (a) => a.from('b', { type: 'refill', term: 1, index: 0 })],
    ['a member without a leader', (a) => a.from('b', { type: 'wake', term: 0 })],
  ])('is delayed and ended by %s', (_name, request) => {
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

  test('does not begin where it is off, or a learner does not answer or confirm', () => {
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
    ['a refill', (a) => a.refill()],
    ['a lost connection', (a) => a.step({ type: 'peerUnreachable', peer: 'b' })],
    ['a member without a leader', (a) => a.from('c', { type: 'wake', term: 1 })],
    ['a pre-vote', (a) => a.from('c', vote({ pre: true }))],
  ])('of a follower is ended by %s: it asks its leader first', (_name, request) => {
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

  test('begins after the last commit, however long that took', () => {
    const a = leader({ options })
    a.propose(1)
    a.runTo(599)
    a.answering = []
    a.runTo(900)
    a.answering = ['b', 'c']
    a.settle()
    expectSleepAfter(a, 2_900)
  })

  test('of a leader is ended by a pre-vote, which does not delay it', () => {
    const a = leader({ options })
    a.runTo(1_000)
    a.from('c', vote({ pre: true }))
    expectSleepAfter(a, 2_500)
    a.from('c', vote({ pre: true }))
    expect([sleeps(a), a.status.role]).toEqual([false, 'leader'])
  })

  test('of a follower is ended by any message of its leader', () => {
    const a = follower()
    a.from('b', heartbeat({ hibernate: true, commit: 3, leaderCommit: 3 }))
    a.runTo(60_000)
    a.from('b', append(1, [3, 1], []))
    expectCampaignAt(a, 61_500)
  })
})
