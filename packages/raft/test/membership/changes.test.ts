// Changes of members and of the leader: what is refused with which code, the entries of a change, and
// when a call is given up.
import type { Membership, MembershipTarget } from '@quorate/core'
import { decode, membershipCodec, membershipOf, noTracer } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import type { Call, Setup } from '../support/driven.ts'
import { abc, Driven, follower, heartbeat, leader, vote } from '../support/driven.ts'
import { elect, groupOf, live, put } from '../scenarios/scenarios.ts'

const withLearner = { ...abc, learners: ['l'] }

/** The memberships that were written, as `version voters/outgoing+learners(witnesses)`. */
function written(a: Driven): string[] {
  const shown = ({ version, voters, outgoing, learners, witnesses }: Membership): string =>
    `${version} ${voters.join('')}/${outgoing.join('')}+${learners.join('')}(${witnesses.join('')})`
  return a.history
    .flatMap(({ persist }) => persist?.append ?? [])
    .filter(({ kind }) => kind === 'membership')
    .map(({ payload }) => shown(decode(membershipCodec, payload)))
}

test.each<[string, (a: Driven) => Call]>([
  ['a proposal', (a) => a.propose(1)],
  ['a change of members', (a) => a.change(abc)],
  ['a transfer', (a) => a.transfer('c')],
  ['a transfer to itself', (a) => a.transfer('a')],
])('a follower refuses %s and names the leader that it knows', (_name, call) => {
  expect(call(follower())).toEqual({ outcome: 'NOT_LEADER', leader: 'b' })
  expect(call(new Driven())).toEqual({ outcome: 'NOT_LEADER', leader: undefined })
})

describe('a change of members', () => {
  const witnessC = { ...abc, witnesses: ['c'] }

  test.each<[string, Setup, MembershipTarget]>([
    ['no voter', {}, { voters: [] }],
    ['an invalid id', {}, { voters: ['a', 'b/c'] }],
    ['too many members', { limits: { membersMax: 3 } }, withLearner],
    ['a witness as a full voter', { members: witnessC }, abc],
    ['a witness as a learner', { members: witnessC }, { voters: ['a', 'b'], learners: ['c'] }],
    ['a full voter as a witness', {}, witnessC],
  ])('to %s is invalid, and blocks no other', (_name, setup, target) => {
    const a = leader(setup)
    expect(a.change(target).outcome).toBe('INVALID_MEMBERSHIP')
    expect([written(a), a.change({ voters: ['a', 'b'] })]).toEqual([[], {}])
  })

  test.each<[string, Setup, MembershipTarget, string[]]>([
    ['adds a learner', { limits: { membersMax: 4 } }, withLearner, ['2 abc/+l()']],
    ['removes a learner', { members: withLearner }, abc, ['2 abc/+()']],
    ['removes a voter', {}, { voters: ['a', 'b'] }, ['2 ab/+()']],
    ['demotes a voter', {}, { voters: ['a', 'b'], learners: ['c'] }, ['2 ab/+c()']],
    ['adds a voter', {}, { voters: ['a', 'b', 'c', 'd'] }, ['2 abc/+d()', '3 abcd/+()']],
    ['removes two voters', {}, { voters: ['a'] }, ['2 a/abc+()', '3 a/+()']],
    [
      'removes a voter under commitSlack',
      { options: { commitSlack: 1 } },
      { voters: ['a', 'b'] },
      ['2 ab/abc+()', '3 ab/+()'],
    ],
    [
      'replaces a voter beside a learner',
      { members: withLearner },
      { voters: ['a', 'b', 'd'], learners: ['c', 'l'] },
      ['2 abc/+dl()', '3 abd/abc+l()', '4 abd/+cl()'],
    ],
    [
      'replaces a witness',
      { members: witnessC },
      { voters: ['a', 'b', 'd'], witnesses: ['d'] },
      ['2 abc/+d(c)', '3 abd/abc+(cd)', '4 abd/+(d)'],
    ],
  ])('that %s is done when its last entry commits', (_name, setup, target, entries) => {
    const a = leader(setup)
    const change = a.change(target, 1)
    for (let turn = 0; change.outcome === undefined && turn < 100; turn++) {
      a.sync()
      a.answer(['b', 'c', 'd', 'l'][turn % 4] as string, 1)
    }
    expect([change.outcome, written(a)]).toEqual(['done', entries])
    expect(a.status.membership).toEqual(membershipOf(target, entries.length + 1))
    expect(a.status.commitIndex).toBe(a.status.lastIndex)
  })

  test('is dropped by a leader that is new or transfers its leadership', () => {
    const [young, leaving] = [new Driven(), leader()]
    young.win()
    leaving.transfer('b')
    for (const a of [young, leaving]) {
      expect([a.change(withLearner).outcome, written(a)]).toEqual(['PROPOSAL_DROPPED', []])
    }
  })

  test('with commitSlack removes the leader only once the others can elect a successor', () => {
    const members = { voters: ['a', 'b', 'c', 'd'] }
    const commitQuorum = (voters: number): number => Math.floor(voters / 2)
    const group = groupOf({ tracer: noTracer }, members, { commitSlack: 1 }, { commitQuorum })
    group.crash('d')
    elect(group, 'a')
    const change = group.changeMembership('a', { voters: ['b', 'c', 'd'] })
    live(group, 200)
    expect(group.leader()).toBe('a')
    put(group, 'a', 'x')
    group.restart('d')
    live(group, 300)
    expect(group.calls.get(change).state).toBe('done')
    expect(['b', 'c', 'd']).toContain(group.leader())
  })

  test('removes a lost zone while the only voter of another one waits to be readmitted', () => {
    const options = { zones: { a: 'x', b: 'x', c: 'x', d: 'y', e: 'z' }, commitZones: 3 }
    const a = leader({ members: { voters: ['a', 'b', 'c', 'd', 'e'] }, options })
    a.answering = ['b', 'c', 'd']
    a.reports = { d: { blank: 7 } }
    a.runTo(2_000)
    const removal = a.change({ voters: ['a', 'b', 'c', 'd'] })
    a.runTo(2_500)
    expect(removal.outcome).toBe('done')
  })

  describe('while a needed zone is down', () => {
    function withoutZone(): Driven {
      const options = { zones: { a: 'x', b: 'x', c: 'y', l: 'y' }, commitZones: 2 }
      const a = leader({ members: withLearner, options })
      a.answering = ['b', 'l']
      a.runTo(2_000)
      return a
    }

    test.each<MembershipTarget>([
      { voters: ['a', 'b', 'd'] },
      { voters: ['a', 'b', 'c', 'd'] },
      { voters: ['a', 'b', 'l'] },
      abc,
    ])('to %j is dropped, and does not block the removal of that zone', (target) => {
      const a = withoutZone()
      expect([a.change(target).outcome, written(a)]).toEqual(['PROPOSAL_DROPPED', []])
      const removal = a.change({ voters: ['a', 'b'] })
      a.settle()
      expect(removal.outcome).toBe('done')
    })

    test.each([withLearner, { voters: ['a', 'b', 'c', 'l'] }])('to %j is done', (target) => {
      const a = withoutZone()
      const change = a.change(target)
      a.settle()
      expect(change.outcome).toBe('done')
    })
  })

  test.each([0, 2])('conflicts with version %d, also where it would change nothing', (version) => {
    const a = leader()
    expect(a.change(withLearner, version).outcome).toBe('CONFLICT')
    expect(a.change(abc, version).outcome).toBe('CONFLICT')
  })

  const stages: [string, MembershipTarget][] = [
    ['in the log', withLearner],
    ['joint', { voters: ['a'] }],
    ['waiting for a new voter', { voters: ['a', 'b', 'c', 'd'] }],
    ['waiting to be confirmed', abc],
  ]

  test.each(stages)('that is %s excludes others, and is lost with its leader', (name, target) => {
    const a = leader()
    const change = a.change(target)
    if (name === 'waiting for a new voter') a.settle()
    expect([change.outcome, a.change(abc).outcome]).toEqual([undefined, 'CONFLICT'])
    a.from('b', heartbeat({ term: 2 }))
    expect(change.outcome).toBe('OUTCOME_UNKNOWN')
    a.runTo(30_000)
  })

  test('to the present members needs a new round and writes nothing', () => {
    const a = leader()
    a.answering = []
    a.runTo(600)
    const change = a.change({ voters: ['c', 'b', 'a'] })
    a.answer('b', 1)
    expect(change).toEqual({})
    a.answer('b', 1)
    expect([change.outcome, written(a)]).toEqual(['done', []])
  })

  test('to the present members is given up after readTimeoutMs', () => {
    const a = leader({ options: { readTimeoutMs: 250 } })
    a.answering = []
    const change = a.change(abc)
    a.runTo(749)
    expect(change).toEqual({})
    a.runTo(750)
    expect([change.outcome, a.change(withLearner)]).toEqual(['NO_QUORUM', {}])
  })

  test('in the log is never given up, and no limit on proposals stops it', () => {
    const a = leader({ options: { checkQuorum: false }, limits: { pendingCallsMax: 1 } })
    a.answering = []
    a.propose(1)
    const change = a.change({ voters: ['a'] })
    a.runTo(12_000)
    expect(change).toEqual({})
    a.answering = ['b']
    a.settle()
    expect(change.outcome).toBe('done')
  })

  test.each([
    [false, 10_500],
    [true, 20_500],
  ])('whose new voter stalls, with progress before: %s, ends at %d', (progress, time) => {
    const a = leader()
    const change = a.change({ voters: ['a', 'b', 'c', 'd'] })
    const [probe] = a.take('append', 'd')
    const reply = { term: 1, id: probe?.id ?? 0, ok: true, hint: 0, hintTerm: 0, blank: 0 }
    if (progress) a.from('d', { type: 'appendReply', index: 1, ...reply })
    a.runTo(time - 1)
    expect(change).toEqual({})
    a.runTo(time)
    expect([change.outcome, written(a)]).toEqual(['OUTCOME_UNKNOWN', ['2 abc/+d()']])
    expect(a.change(abc)).toEqual({})
  })

  test.each([
    [1, undefined],
    [3, 'OUTCOME_UNKNOWN'],
  ])(
    'whose new voter gets 2 entries while the log grows by %d has outcome %s',
    (growth, outcome) => {
      const a = leader({ options: { promoteLagEntries: 0 }, members: withLearner })
      a.answering = ['b', 'c']
      for (let count = 0; count < 10; count++) a.propose(0)
      const change = a.change({ voters: ['a', 'b', 'c', 'l'] })
      const [probe] = a.take('append', 'l')
      const reply = { term: 1, id: probe?.id ?? 0, ok: true, hint: 0, hintTerm: 0, blank: 0 }
      for (let period = 1; period <= 3; period++) {
        for (let count = 0; count < growth; count++) a.propose(0)
        a.from('l', { type: 'appendReply', index: 2 * period, ...reply })
        a.runTo(500 + period * 10_000)
      }
      expect(change.outcome).toBe(outcome)
    },
  )

  test.each([
    [undefined, 1_024],
    [3, 3],
    [0, 0],
  ])('with promoteLagEntries %s promotes a learner that lacks %d', (promoteLagEntries, lag) => {
    const voters = [lag, lag + 1].map((missing) => {
      const a = leader({ options: { promoteLagEntries }, members: withLearner })
      for (let count = 0; count < missing; count++) a.propose(0)
      a.change({ voters: ['a', 'b', 'c', 'l'] })
      return a.status.membership.voters.length
    })
    expect(voters).toEqual([4, 3])
  })

  test('sends a removed member its removal, and nothing after it', () => {
    const a = leader()
    a.change({ voters: ['a', 'b'] })
    expect(a.take('append', 'c')).toMatchObject([{ entries: [{ index: 2, kind: 'membership' }] }])
    a.propose(1)
    a.runTo(800)
    expect([a.take('append', 'c'), a.take('heartbeat', 'c')]).toEqual([[], []])
    expect(a.status.peers.map(({ id }) => id)).toEqual(['b'])
  })

  test('that demotes the leader ends with a successor that knows of the commit', () => {
    const a = leader()
    const change = a.change({ voters: ['b', 'c'], learners: ['a'] })
    a.sync()
    a.answer('b')
    expect([change, a.status.role]).toEqual([{}, 'leader'])
    a.answer('c')
    expect([change.outcome, a.status.role]).toEqual(['done', 'learner'])
    expect(a.take('heartbeat')).toMatchObject([{ commit: 2 }, { commit: 2 }])
    expect(a.take('timeoutNow')).toHaveLength(1)
  })
})

describe('a transfer of leadership', () => {
  const asked = (a: Driven): string[] => a.take('timeoutNow').map(({ to }) => to)
  const mixed = { voters: ['a', 'b', 'c', 'w'], witnesses: ['w'], learners: ['l'] }

  test.each(['w', 'l', 'x', 'c'])('to %s, which cannot lead, is invalid', (to) => {
    const a = leader({ members: mixed })
    a.reports = { c: { blank: 7 } }
    a.runTo(600)
    expect([a.transfer(to).outcome, a.propose(1)]).toEqual(['INVALID_ARGUMENT', {}])
  })

  test('without a target is invalid where no other voter can lead or answers', () => {
    const a = leader({ members: mixed })
    a.answering = ['w', 'l']
    a.runTo(1_499)
    a.now = 1_500
    expect(a.transfer().outcome).toBe('INVALID_ARGUMENT')
    expect(leader({ members: { voters: ['a'] } }).transfer().outcome).toBe('INVALID_ARGUMENT')
  })

  test('to the leader itself is done at once', () => {
    const a = leader()
    expect([a.transfer('a').outcome, a.propose(1), asked(a)]).toEqual(['done', {}, []])
  })

  test('asks its target once, when that has the whole log', () => {
    const a = leader()
    a.propose(1)
    a.transfer('b')
    a.sync()
    a.answer('c')
    expect(asked(a)).toEqual([])
    a.runTo(900)
    expect(asked(a)).toEqual(['b'])
  })

  test('excludes proposals and other transfers for one election timeout', () => {
    const a = leader()
    a.runTo(510)
    const transfer = a.transfer('b')
    a.runTo(1_509)
    expect([transfer, a.propose(1), a.transfer('c')].map(({ outcome }) => outcome)).toEqual([
      undefined,
      'PROPOSAL_DROPPED',
      'CONFLICT',
    ])
    a.runTo(1_510)
    expect([transfer.outcome, a.propose(1), a.status.lastIndex]).toEqual(['TIMEOUT', {}, 2])
  })

  test.each([
    [true, undefined],
    [false, 2],
  ])('suspends the lease; after a target that was asked: %s, a read gives %s', (told, index) => {
    const a = leader()
    a.answering = ['b']
    if (!told) a.propose(1)
    a.runTo(700)
    a.transfer('c')
    a.runTo(900)
    expect(a.read('lease')).toEqual({})
    a.runTo(2_000)
    expect(a.read('lease').outcome).toBe(index)
  })

  test.each<[string | undefined, string, Call]>([
    ['b', 'b', { outcome: 'done' }],
    ['b', 'c', { outcome: 'UNAVAILABLE', leader: 'c' }],
    [undefined, 'c', { outcome: 'done' }],
  ])('to %s ends when %s leads', (to, winner, result) => {
    const a = leader()
    const transfer = a.transfer(to)
    a.from(winner, vote({ candidate: winner, transfer: true }))
    expect([transfer, a.status.role]).toEqual([{}, 'follower'])
    a.from(winner, heartbeat({ term: 2 }))
    expect(transfer).toEqual(result)
    a.runTo(5_000)
  })

  test('times out at a former leader that finds no next one', () => {
    const a = leader()
    const transfer = a.transfer('b')
    a.from('b', vote({ candidate: 'b', transfer: true }))
    a.runTo(2_499)
    expect(transfer.outcome).toBeUndefined()
    a.runTo(2_500)
    expect(transfer.outcome).toBe('TIMEOUT')
  })

  test.each([
    [1, 'c'],
    [0, 'b'],
  ])('without a target prefers the longest log, of priority %d: %s', (priority, chosen) => {
    const a = leader()
    a.reports = { c: { priority } }
    a.runTo(600)
    a.propose(1)
    a.answer('c')
    a.transfer()
    a.settle()
    expect(asked(a)).toEqual([chosen])
  })

  test.each([
    [undefined, ['b', 'c']],
    ['b', ['b']],
  ])('to %s, where b does not answer, asks %j', (to, expected) => {
    const a = leader()
    a.answering = ['c']
    a.transfer(to)
    a.runTo(1_000)
    expect(asked(a)).toEqual(expected)
  })

  test('makes its target campaign at once, without a pre-vote, whatever its priority', () => {
    const a = follower({ options: { priority: 0 } })
    a.from('b', { type: 'timeoutNow', term: 0 })
    expect(a.take('vote')).toEqual([])
    a.from('b', { type: 'timeoutNow', term: 1 })
    expect(a.take('vote', 'c')).toMatchObject([{ term: 2, pre: false, transfer: true }])
  })

  describe('without a call', () => {
    const four = { voters: ['a', 'b', 'c', 'd'] }

    test('goes to the highest priority after two timeouts, and is repeated after ten', () => {
      const a = leader({ members: four, options: { hibernateAfterMs: 0 } })
      a.reports = { b: { priority: 2 }, c: { priority: 9 }, d: { priority: 5 } }
      const found = [2_499, 2_500, 12_499, 12_500].map((time) => {
        a.runTo(time)
        return asked(a)
      })
      expect(found).toEqual([[], ['c'], [], ['c']])
    })

    /** `b` has just been asked to lead, and is asked again after each pause, in election timeouts of 300 ms. */
    function expectPauses(a: Driven, pauses: readonly number[]): void {
      expect(asked(a)).toEqual(['b'])
      for (const timeouts of pauses) {
        a.runTo(a.now + timeouts * 300 - 1)
        expect(asked(a)).toEqual([])
        a.runTo(a.now + 1)
        expect(asked(a)).toEqual(['b'])
      }
    }

    test.each([
      [false, [10, 20, 40, 80, 160, 160]],
      [true, [10, 10, 10, 10, 10, 10]],
    ])('pauses after each failure, where the leader avoids leading: %s', (avoids, pauses) => {
      const options = { electionTimeoutMs: 300, heartbeatIntervalMs: 100, hibernateAfterMs: 0 }
      const a = leader({ options })
      a.reports = { b: { priority: 2 } }
      a.core.avoidLeading?.(avoids)
      a.runTo(800)
      expectPauses(a, pauses)
    })

    test.each([
      [false, [10, 20, 40]],
      [true, [10, 10, 10]],
    ])('from priority 0 (leader to avoid: %s) is repeated after %j timeouts', (avoids, pauses) => {
      const options = { priority: 0, electionTimeoutMs: 300, hibernateAfterMs: 0 }
      const a = new Driven({ options })
      a.from('b', { type: 'timeoutNow', term: 0 })
      a.sync()
      a.from('b', {
        type: 'voteReply',
        term: 1,
        pre: false,
        granted: true,
        candidate: 'a',
        voter: 'b',
      })
      a.answering = ['b', 'c']
      a.core.avoidLeading?.(avoids)
      a.runTo(600)
      expectPauses(a, pauses)
    })

    test.each<[string, (a: Driven) => unknown, string[]]>([
      ['is ready', () => {}, ['b']],
      ['has the same priority', (a) => (a.reports = { b: { priority: 3 } }), []],
      ['missed two heartbeats', (a) => (a.answering = ['c']), []],
      ['waits beside a change', (a) => a.change({ voters: ['a', 'b', 'c', 'd'] }), []],
    ])('to a voter that %s', (_name, disturb, expected) => {
      const a = leader({ options: { priority: 3 } })
      a.reports = { b: { priority: 4 } }
      a.runTo(2_300)
      disturb(a)
      a.runTo(2_500)
      expect(asked(a)).toEqual(expected)
    })

    test('refuses no proposal for a voter that lacks entries', () => {
      const a = leader()
      a.reports = { b: { priority: 4 } }
      a.runTo(2_400)
      a.propose(1)
      a.runTo(2_500)
      expect(a.propose(1)).toEqual({})
    })

    test.each([
      [1, ['c']],
      [0, []],
    ])('leaves a leader that avoids leading for a priority of %d', (priority, expected) => {
      const a = leader({ options: { priority: 9 } })
      a.reports = { b: { priority: 0 }, c: { priority } }
      a.core.avoidLeading?.(true)
      a.runTo(2_500)
      expect(asked(a)).toEqual(expected)
    })

    test.each<[string[], number, string[]]>([
      [['b'], 1, ['b']],
      [['b'], 0, []],
      [['b', 'c'], 1, []],
    ])('for a member without a leader: %j answer, priority %d', (answering, priority, expected) => {
      const a = leader()
      a.answering = answering
      a.reports = { b: { priority, starved: ['c'] } }
      a.runTo(2_500)
      expect(asked(a)).toEqual(expected)
    })
  })
})

test('a transfer to a witness is invalid also while a change of members is not committed', () => {
  const members = { ...abc, witnesses: ['c'] }
  const a = leader({ members })
  a.change({ ...members, learners: ['l'] })
  expect([a.transfer('c').outcome, a.propose(1)]).toEqual(['INVALID_ARGUMENT', {}])
})

describe('with commitSlack, a leader whose successor could not be elected', () => {
  const five = { voters: ['a', 'b', 'c', 'd', 'e'] }
  const options = { commitSlack: 1 }

  test.each<[string, (a: Driven) => unknown]>([
    ['on request', (a) => a.transfer('b')],
    ['to a preferred voter', (a) => (a.reports = { b: { priority: 2 } })],
    ['from a drained host', (a) => a.core.avoidLeading?.(true)],
  ])('makes no transfer %s, and goes on with writes', (_name, cause) => {
    const a = leader({ members: five, options })
    a.answering = ['b', 'c']
    a.runTo(2_000)
    cause(a)
    a.runTo(4_000)
    expect([a.take('timeoutNow'), a.propose(1)]).toEqual([[], {}])
  })

  test('stops no writes for a follower that lacks only the latest entry', () => {
    const a = leader({ members: five, options })
    a.answering = ['b', 'c']
    a.runTo(3_000)
    a.core.avoidLeading?.(true)
    for (let time = 3_100; time <= 3_500; time += 100) {
      expect(a.propose(1)).toEqual({})
      a.runTo(time)
    }
  })

  test.each<[string, Driven['reports'], string[], number]>([
    ['answers', {}, ['b', 'c', 'd'], 1],
    ['reaches only the successor', { b: { starved: ['d'] } }, ['b', 'c'], 1],
    ['has lost its disk', { d: { blank: 7 } }, ['b', 'c', 'd'], 0],
    ['went down while the group slept', {}, ['b', 'c'], 0],
  ])('counts a fourth voter only if it can vote: it %s', (_name, reports, answering, asked) => {
    const a = leader({ members: five, options })
    a.runTo(15_000)
    Object.assign(a, { reports, answering })
    a.read('quorum')
    a.settle()
    a.transfer('b')
    a.runTo(15_500)
    expect(a.take('timeoutNow')).toHaveLength(asked)
  })
})
