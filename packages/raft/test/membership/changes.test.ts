// Membership changes and leadership transfers: their log entries, error codes and timeouts.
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
  ['a membership change', (a) => a.change(abc)],
  ['a leadership transfer', (a) => a.transfer('c')],
  ['a leadership transfer to itself', (a) => a.transfer('a')],
])('a follower refuses %s and names the leader, if known', (_name, call) => {
  expect(call(follower())).toEqual({ outcome: 'NOT_LEADER', leader: 'b' })
  expect(call(new Driven())).toEqual({ outcome: 'NOT_LEADER', leader: undefined })
})

describe('a membership change', () => {
  const witnessC = { ...abc, witnesses: ['c'] }

  test.each<[string, Setup, MembershipTarget]>([
    ['leaves no voter', {}, { voters: [] }],
    ['contains an invalid ID', {}, { voters: ['a', 'b/c'] }],
    ['exceeds membersMax', { limits: { membersMax: 3 } }, withLearner],
    ['turns a witness into a full voter', { members: witnessC }, abc],
    [
      'turns a witness into a learner',
      { members: witnessC },
      { voters: ['a', 'b'], learners: ['c'] },
    ],
    ['turns a full voter into a witness', {}, witnessC],
  ])('is rejected with INVALID_MEMBERSHIP if it %s', (_name, setup, target) => {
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
      'replaces a voter in a group with a learner',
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
  ])('that %s completes when its last entry commits', (_name, setup, target, entries) => {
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

  test('is rejected with PROPOSAL_DROPPED right after an election or during a leadership transfer', () => {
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

  test("can remove the voter of a failed zone while another zone's only voter waits to be readmitted", () => {
    const options = { zones: { a: 'x', b: 'x', c: 'x', d: 'y', e: 'z' }, commitZones: 3 }
    const a = leader({ members: { voters: ['a', 'b', 'c', 'd', 'e'] }, options })
    a.answering = ['b', 'c', 'd']
    a.reports = { d: { blank: 7 } }
    a.runTo(2_000)
    const removal = a.change({ voters: ['a', 'b', 'c', 'd'] })
    a.runTo(2_500)
    expect(removal.outcome).toBe('done')
  })

  describe('made while a required zone is down', () => {
    function withoutZone(): Driven {
      const options = { zones: { a: 'x', b: 'x', c: 'y', l: 'y' }, commitZones: 2 }
      const a = leader({ members: withLearner, options })
      a.answering = ['b', 'l']
      a.runTo(2_000)
      return a
    }

    test.each<[string, MembershipTarget]>([
      ["replaces the zone's voter with a new member", { voters: ['a', 'b', 'd'] }],
      ['adds a voter', { voters: ['a', 'b', 'c', 'd'] }],
      ["replaces the zone's voter with a learner", { voters: ['a', 'b', 'l'] }],
      ["removes the zone's learner", abc],
    ])('is rejected if it %s, which would block the removal of that zone', (_name, target) => {
      const a = withoutZone()
      expect([a.change(target).outcome, written(a)]).toEqual(['PROPOSAL_DROPPED', []])
      const removal = a.change({ voters: ['a', 'b'] })
      a.settle()
      expect(removal.outcome).toBe('done')
    })

    test.each([
      ['changes nothing', withLearner],
      ['promotes a learner in that zone', { voters: ['a', 'b', 'c', 'l'] }],
    ])('succeeds if it %s', (_name, target) => {
      const a = withoutZone()
      const change = a.change(target)
      a.settle()
      expect(change.outcome).toBe('done')
    })
  })

  test.each([
    ['too low', 0],
    ['too high', 2],
  ])('fails with CONFLICT if expectedVersion is %s', (_name, version) => {
    const a = leader()
    expect(a.change(withLearner, version).outcome).toBe('CONFLICT')
    expect(a.change(abc, version).outcome).toBe('CONFLICT')
  })

  const stages: [string, MembershipTarget][] = [
    ['uncommitted', withLearner],
    ['in joint consensus', { voters: ['a'] }],
    ['waiting for a new voter', { voters: ['a', 'b', 'c', 'd'] }],
    ["waiting for a quorum's confirmation", abc],
  ]

  test.each(stages)(
    'that is %s fails with OUTCOME_UNKNOWN if the leader is deposed',
    (name, target) => {
      const a = leader()
      const change = a.change(target)
      if (name === 'waiting for a new voter') a.settle()
      expect([change.outcome, a.change(abc).outcome]).toEqual([undefined, 'CONFLICT'])
      a.from('b', heartbeat({ term: 2 }))
      expect(change.outcome).toBe('OUTCOME_UNKNOWN')
      a.runTo(30_000)
    },
  )

  test('that changes nothing completes after a heartbeat round, without a log entry', () => {
    const a = leader()
    a.answering = []
    a.runTo(600)
    const change = a.change({ voters: ['c', 'b', 'a'] })
    a.answer('b', 1)
    expect(change).toEqual({})
    a.answer('b', 1)
    expect([change.outcome, written(a)]).toEqual(['done', []])
  })

  test('that changes nothing fails with NO_QUORUM if no voter responds within readTimeoutMs', () => {
    const a = leader({ options: { readTimeoutMs: 250 } })
    a.answering = []
    const change = a.change(abc)
    a.runTo(749)
    expect(change).toEqual({})
    a.runTo(750)
    expect([change.outcome, a.change(withLearner)]).toEqual(['NO_QUORUM', {}])
  })

  test('never times out once its entry is in the log', () => {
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
    ['makes no progress for ten election timeouts', false, 10_500],
    ['starts to catch up and then stalls', true, 20_500],
  ])('is abandoned if the new voter %s', (_name, progress, time) => {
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
    ['does not time out if the new voter keeps catching up', 1, undefined],
    ['times out if the new voter falls further behind', 3, 'OUTCOME_UNKNOWN'],
  ])('%s while the log grows', (_name, growth, outcome) => {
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
  })

  test.each([
    ['lags by at most 1,024 entries by default', undefined, 1_024],
    ['lags by at most promoteLagEntries entries', 3, 3],
    ['has every entry when promoteLagEntries is 0', 0, 0],
  ])('promotes a learner only if it %s', (_name, promoteLagEntries, lag) => {
    const voters = [lag, lag + 1].map((missing) => {
      const a = leader({ options: { promoteLagEntries }, members: withLearner })
      for (let count = 0; count < missing; count++) a.propose(0)
      a.change({ voters: ['a', 'b', 'c', 'l'] })
      return a.status.membership.voters.length
    })
    expect(voters).toEqual([4, 3])
  })

  test('that removes a member is the last entry sent to that member', () => {
    const a = leader()
    a.change({ voters: ['a', 'b'] })
    expect(a.take('append', 'c')).toMatchObject([{ entries: [{ index: 2, kind: 'membership' }] }])
    a.propose(1)
    a.runTo(800)
    expect([a.take('append', 'c'), a.take('heartbeat', 'c')]).toEqual([[], []])
    expect(a.status.peers.map(({ id }) => id)).toEqual(['b'])
  })

  test('that demotes the leader completes, announces the commit and then transfers leadership', () => {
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

describe('a leadership transfer', () => {
  const asked = (a: Driven): string[] => a.take('timeoutNow').map(({ to }) => to)
  const mixed = { voters: ['a', 'b', 'c', 'w'], witnesses: ['w'], learners: ['l'] }

  test.each([
    ['a witness', 'w'],
    ['a learner', 'l'],
    ['not a member', 'x'],
    ['a voter that lost its disk', 'c'],
  ])('fails with INVALID_ARGUMENT if the target is %s', (_name, to) => {
    const a = leader({ members: mixed })
    a.reports = { c: { blank: 7 } }
    a.runTo(600)
    expect([a.transfer(to).outcome, a.propose(1)]).toEqual(['INVALID_ARGUMENT', {}])
  })

  test('without a target fails with INVALID_ARGUMENT if no responding voter can lead', () => {
    const a = leader({ members: mixed })
    a.answering = ['w', 'l']
    a.runTo(1_499)
    a.now = 1_500
    expect(a.transfer().outcome).toBe('INVALID_ARGUMENT')
    expect(leader({ members: { voters: ['a'] } }).transfer().outcome).toBe('INVALID_ARGUMENT')
  })

  test('to the leader itself completes at once', () => {
    const a = leader()
    expect([a.transfer('a').outcome, a.propose(1), asked(a)]).toEqual(['done', {}, []])
  })

  test('sends timeoutNow only once, when the target has the whole log', () => {
    const a = leader()
    a.propose(1)
    a.transfer('b')
    a.sync()
    a.answer('c')
    expect(asked(a)).toEqual([])
    a.runTo(900)
    expect(asked(a)).toEqual(['b'])
  })

  test('blocks proposals and other transfers for at most one election timeout', () => {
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
    ['leaves lease reads disabled if timeoutNow was sent', true, undefined],
    ['allows lease reads again if timeoutNow was never sent', false, 2],
  ])('that times out %s', (_name, told, index) => {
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

  test.each<[string, string | undefined, string, Call]>([
    ['succeeds if the requested target wins the election', 'b', 'b', { outcome: 'done' }],
    [
      'fails with UNAVAILABLE if a voter other than the target wins the election',
      'b',
      'c',
      { outcome: 'UNAVAILABLE', leader: 'c' },
    ],
    [
      'without a target succeeds whichever other voter wins the election',
      undefined,
      'c',
      { outcome: 'done' },
    ],
  ])('%s', (_name, to, winner, result) => {
    const a = leader()
    const transfer = a.transfer(to)
    a.from(winner, vote({ candidate: winner, transfer: true }))
    expect([transfer, a.status.role]).toEqual([{}, 'follower'])
    a.from(winner, heartbeat({ term: 2 }))
    expect(transfer).toEqual(result)
    a.runTo(5_000)
  })

  test('times out if the former leader hears from no successor', () => {
    const a = leader()
    const transfer = a.transfer('b')
    a.from('b', vote({ candidate: 'b', transfer: true }))
    a.runTo(2_499)
    expect(transfer.outcome).toBeUndefined()
    a.runTo(2_500)
    expect(transfer.outcome).toBe('TIMEOUT')
  })

  test.each([
    ['chooses the most up-to-date voter', 1, 'c'],
    ['skips the most up-to-date voter if that voter has priority 0', 0, 'b'],
  ])('without a target %s', (_name, priority, chosen) => {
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
    ['without a target tries another voter if the first does not respond', undefined, ['b', 'c']],
    ['to a named target tries no other voter if the target does not respond', 'b', ['b']],
  ])('%s', (_name, to, expected) => {
    const a = leader()
    a.answering = ['c']
    a.transfer(to)
    a.runTo(1_000)
    expect(asked(a)).toEqual(expected)
  })

  test('makes the target campaign without a pre-vote, even if the target has priority 0', () => {
    const a = follower({ options: { priority: 0 } })
    a.from('b', { type: 'timeoutNow', term: 0 })
    expect(a.take('vote')).toEqual([])
    a.from('b', { type: 'timeoutNow', term: 1 })
    expect(a.take('vote', 'c')).toMatchObject([{ term: 2, pre: false, transfer: true }])
  })

  describe('that the leader starts by itself', () => {
    const four = { voters: ['a', 'b', 'c', 'd'] }

    test('goes to the voter with the highest priority', () => {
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
      ['by default', false, [10, 20, 40, 80, 160, 160]],
      ['unless the leader is told to avoid leading', true, [10, 10, 10, 10, 10, 10]],
    ])('is retried with a growing delay %s', (_name, avoids, pauses) => {
      const options = { electionTimeoutMs: 300, heartbeatIntervalMs: 100, hibernateAfterMs: 0 }
      const a = leader({ options })
      a.reports = { b: { priority: 2 } }
      a.core.avoidLeading?.(avoids)
      a.runTo(800)
      expectPauses(a, pauses)
    })

    test.each([
      ['with a growing delay by default', false, [10, 20, 40]],
      ['at a fixed interval if the leader is told to avoid leading', true, [10, 10, 10]],
    ])('because it has priority 0 is retried %s', (_name, avoids, pauses) => {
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
      ['goes to a responsive voter of higher priority', () => {}, ['b']],
      [
        'does not go to a voter of the same priority',
        (a) => (a.reports = { b: { priority: 3 } }),
        [],
      ],
      ['does not go to a voter that missed two heartbeats', (a) => (a.answering = ['c']), []],
      [
        'does not begin while a membership change is pending',
        (a) => a.change({ voters: ['a', 'b', 'c', 'd'] }),
        [],
      ],
    ])('%s', (_name, disturb, expected) => {
      const a = leader({ options: { priority: 3 } })
      a.reports = { b: { priority: 4 } }
      a.runTo(2_300)
      disturb(a)
      a.runTo(2_500)
      expect(asked(a)).toEqual(expected)
    })

    test('does not block proposals while the preferred voter lacks entries', () => {
      const a = leader()
      a.reports = { b: { priority: 4 } }
      a.runTo(2_400)
      a.propose(1)
      a.runTo(2_500)
      expect(a.propose(1)).toEqual({})
    })

    test.each([
      ['goes to a lower-priority voter if the leader is told to avoid leading', 1, ['c']],
      ['does not go to a voter of priority 0, even if the leader is told to avoid leading', 0, []],
    ])('%s', (_name, priority, expected) => {
      const a = leader({ options: { priority: 9 } })
      a.reports = { b: { priority: 0 }, c: { priority } }
      a.core.avoidLeading?.(true)
      a.runTo(2_500)
      expect(asked(a)).toEqual(expected)
    })

    test.each<[string, string[], number, string[]]>([
      ['goes to a voter that reaches a member which the leader cannot reach', ['b'], 1, ['b']],
      [
        'does not go to a voter of priority 0, even if only that voter reaches a cut-off member',
        ['b'],
        0,
        [],
      ],
      [
        'does not begin if a member reported as cut off still responds to the leader',
        ['b', 'c'],
        1,
        [],
      ],
    ])('%s', (_name, answering, priority, expected) => {
      const a = leader()
      a.answering = answering
      a.reports = { b: { priority, starved: ['c'] } }
      a.runTo(2_500)
      expect(asked(a)).toEqual(expected)
    })
  })
})

test('a leadership transfer to a witness fails with INVALID_ARGUMENT, even during a membership change', () => {
  const members = { ...abc, witnesses: ['c'] }
  const a = leader({ members })
  a.change({ ...members, learners: ['l'] })
  expect([a.transfer('c').outcome, a.propose(1)]).toEqual(['INVALID_ARGUMENT', {}])
})

describe('with commitSlack, the leader of five voters', () => {
  const five = { voters: ['a', 'b', 'c', 'd', 'e'] }
  const options = { commitSlack: 1 }

  test.each<[string, (a: Driven) => unknown]>([
    ['on request', (a) => a.transfer('b')],
    ['to a preferred voter', (a) => (a.reports = { b: { priority: 2 } })],
    ['when told to avoid leading', (a) => a.core.avoidLeading?.(true)],
  ])('does not transfer leadership %s if it reaches no election quorum', (_name, cause) => {
    const a = leader({ members: five, options })
    a.answering = ['b', 'c']
    a.runTo(2_000)
    cause(a)
    a.runTo(4_000)
    expect([a.take('timeoutNow'), a.propose(1)]).toEqual([[], {}])
  })

  test('keeps accepting writes while a follower lacks only the latest entry', () => {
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
    ['hands over if three other voters respond', {}, ['b', 'c', 'd'], 1],
    [
      'hands over if two other voters respond and the successor reaches a third',
      { b: { starved: ['d'] } },
      ['b', 'c'],
      1,
    ],
    [
      'does not hand over if one of the three responding voters has lost its disk',
      { d: { blank: 7 } },
      ['b', 'c', 'd'],
      0,
    ],
    ['does not hand over if two voters crashed while the group hibernated', {}, ['b', 'c'], 0],
  ])('%s', (_name, reports, answering, asked) => {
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
