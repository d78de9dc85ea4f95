// Validation of options. `paxos()` refuses invalid options, and a replica refuses quorum sizes that are invalid for
// its members.
import type { ConsensusCore, MembershipTarget } from '@quorate/core'
import {
  createRandom,
  defaultLimits,
  encode,
  isQuorateError,
  membershipOf,
  noTracer,
} from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { ballotOf } from '../src/wire/ballot.ts'
import { hardStateCodec } from '../src/state/hard-state.ts'
import type { PaxosMessage, PaxosOptions } from '../src/index.ts'
import { paxos } from '../src/index.ts'
import { resolveOptions } from '../src/options.ts'
import {
  acceptQuorum,
  confirmQuorum,
  inspectQuorum,
  prepareQuorum,
  quorumsError,
} from '../src/state/quorums.ts'

function codeOf(run: () => unknown): string {
  try {
    run()
    return 'none'
  } catch (error) {
    return isQuorateError(error) ? error.code : String(error)
  }
}

test.each<[string, PaxosOptions]>([
  ['an unknown option name', { electionTimeout: 5 } as PaxosOptions],
  ['an election timeout that is not an integer', { electionTimeoutMs: 1.5 }],
  [
    'a heartbeat interval above a third of the election timeout',
    { electionTimeoutMs: 300, heartbeatIntervalMs: 101 },
  ],
  ['a clock drift above 0.5', { clockDriftMax: 0.6 }],
  ['a clock drift of NaN', { clockDriftMax: Number.NaN }],
  ['a priority above 100', { priority: 101 }],
  ['a number in place of a boolean', { quorumReads: 1 as unknown as boolean }],
  ['a quorum size of zero', { quorums: { prepare: 0, accept: 3 } }],
  ['quorums of null instead of an object', { quorums: null as never }],
  ['a prepare quorum without an accept quorum', { quorums: { prepare: 3 } as never }],
])('paxos() refuses %s', (_what, options) => {
  expect(codeOf(() => paxos(options))).toBe('INVALID_OPTIONS')
})

test.each<[keyof PaxosOptions, number, number, number]>([
  ['electionTimeoutMs', 3, 3_600_000, 1],
  ['heartbeatIntervalMs', 1, 333, 1],
  ['clockDriftMax', 0, 0.5, 0.001],
  ['priority', 0, 100, 1],
  ['hibernateAfterMs', 0, 86_400_000, 1],
  ['promoteLagEntries', 0, Number.MAX_SAFE_INTEGER, 1],
  ['readTimeoutMs', 1, 86_400_000, 1],
])('paxos() accepts %s only in the range from %d to %d', (name, least, most, step) => {
  const make = (value: unknown): unknown => paxos({ heartbeatIntervalMs: 1, [name]: value })
  for (const value of [least, most]) make(value)
  for (const value of [least - step, most + step, `${least}`, step === 1 ? least + 0.5 : null]) {
    expect(() => make(value)).toThrow(
      expect.objectContaining({
        code: 'INVALID_OPTIONS',
        message: expect.stringContaining(name),
      }),
    )
  }
})

test.each([
  ['accepts a prepare quorum of 1 with an accept quorum of 31', { prepare: 1, accept: 31 }, 'none'],
  ['refuses an accept quorum above 31', { prepare: 1, accept: 32 }, 'INVALID_OPTIONS'],
  ['refuses an accept quorum of 0', { prepare: 2, accept: 0 }, 'INVALID_OPTIONS'],
  ['refuses a quorum size that is not an integer', { prepare: 2.5, accept: 2 }, 'INVALID_OPTIONS'],
  ['refuses an unknown kind of quorum', { prepare: 2, accept: 2, read: 2 }, 'INVALID_OPTIONS'],
])('paxos() %s', (_what, quorums, code) => {
  expect(codeOf(() => paxos({ quorums }))).toBe(code)
})

test('a one-voter group created with paxos().alone serves reads regardless of the priority and quorum options', () => {
  const { alone } = paxos({ priority: 0, quorums: { prepare: 2, accept: 2 }, quorumReads: true })
  const consensus = alone as NonNullable<typeof alone>
  const group = new CoreCluster<PaxosMessage>({ consensus, members: { voters: ['a'] } })
  const read = group.read('a')
  expect(group.calls.get(read).state).toBe('open')
  group.advance(1)
  group.stabilize()
  expect([group.leader(), group.calls.get(read).state]).toEqual(['a', 'done'])
})

test('paxos() accepts undefined as the value of an option', () => {
  expect(paxos({ priority: undefined }).name).toBe('paxos')
})

test.each<[string, MembershipTarget, number, number, string]>([
  [
    'with prepare and accept quorums of 2 and 2 succeeds',
    { voters: ['a', 'b', 'c'] },
    2,
    2,
    'none',
  ],
  [
    'with prepare and accept quorums of 3 and 1 succeeds',
    { voters: ['a', 'b', 'c'] },
    3,
    1,
    'none',
  ],
  [
    'with quorums of 2 and 1 throws, because such quorums can be disjoint',
    { voters: ['a', 'b', 'c'] },
    2,
    1,
    'INVALID_OPTIONS',
  ],
  ['with a prepare quorum of 4 throws', { voters: ['a', 'b', 'c'] }, 4, 1, 'INVALID_OPTIONS'],
  ['with an accept quorum of 4 throws', { voters: ['a', 'b', 'c'] }, 1, 4, 'INVALID_OPTIONS'],
  ['and a learner succeeds', { voters: ['a', 'b', 'c'], learners: ['l'] }, 2, 2, 'none'],
  [
    'throws if one of them is a witness',
    { voters: ['a', 'b', 'c'], witnesses: ['c'] },
    2,
    2,
    'INVALID_OPTIONS',
  ],
])('creating a group of three voters %s', (_what, members, prepare, accept, code) => {
  const consensus = paxos({ quorums: { prepare, accept } })
  expect(codeOf(() => new CoreCluster<PaxosMessage>({ consensus, members }))).toBe(code)
})

const many = (count: number): string[] =>
  Array.from({ length: count }, (_, n) => `v${String(n).padStart(2, '0')}`)

test('a group cannot be created with, or grow to, more than 32 voters', () => {
  const start = (voters: string[]): CoreCluster<PaxosMessage> =>
    new CoreCluster<PaxosMessage>({
      consensus: paxos(),
      members: { voters },
      limits: { membersMax: 40 },
    })
  expect(codeOf(() => start(many(33)))).toBe('INVALID_OPTIONS')
  const group = start(many(32))
  group.campaign('v31')
  group.stabilize()
  expect(group.leader()).toBe('v31')
  const change = group.changeMembership('v31', { voters: many(33) })
  expect(group.rejection(change)).toBe('INVALID_MEMBERSHIP')
})

test('only the first 32 voters can campaign in a larger group loaded from disk', () => {
  const voters = many(33)
  const create = (id: string): ConsensusCore<PaxosMessage> =>
    paxos().create({
      id,
      group: 'g',
      bootstrap: undefined,
      recovered: {
        hardState: encode(hardStateCodec, {
          promised: 0,
          accepted: 0,
          decided: 0,
          lostStateUpTo: 0,
          floor: undefined,
          relearn: undefined,
          initial: membershipOf({ voters }),
        }),
        snapshot: undefined,
        firstIndex: 1,
        lastIndex: 0,
        epochs: [{ from: 0, epoch: 0 }],
        tail: [],
        membershipEntries: [],
        faulty: [],
      },
      appliedIndex: 0,
      now: 0,
      random: createRandom(1),
      limits: defaultLimits,
      tracer: noTracer,
    })
  const [first, last] = [create('v31'), create('v32')]
  const takeOver = {
    type: 'takeOver',
    config: 1,
    ballot: ballotOf({ round: 1, priority: 1, rank: 0 }),
  }
  for (const core of [first, last]) {
    core.step({ type: 'receive', from: 'v00', message: takeOver as PaxosMessage }, 2_000)
    core.step({ type: 'receive', from: 'v00', message: takeOver as PaxosMessage }, 2_000)
  }
  expect([first.status().role, last.status().role]).toEqual(['candidate', 'follower'])
})

test('a membership change is refused if the quorum sizes do not fit the new voters', () => {
  const consensus = paxos({ quorums: { prepare: 2, accept: 2 } })
  const group = new CoreCluster<PaxosMessage>({ consensus, members: { voters: ['a', 'b', 'c'] } })
  group.campaign('a')
  group.stabilize()
  const voters = ['a', 'b', 'c', 'd']
  expect(group.rejection(group.changeMembership('a', { voters }))).toBe('INVALID_MEMBERSHIP')
})

test('a group keeps its quorums even if the caller later modifies the options object', () => {
  const quorums = { prepare: 2, accept: 2 }
  const consensus = paxos({ quorums })
  const group = new CoreCluster<PaxosMessage>({ consensus, members: { voters: ['a', 'b', 'c'] } })
  group.campaign('a')
  group.stabilize()
  quorums.accept = 1
  group.propose('a', Uint8Array.of(1))
  group.stabilize(['a'])
  expect(group.replica('a').running.status()).toMatchObject({ lastIndex: 1, commitIndex: 0 })
})

test('a membership change that adds a witness is refused', () => {
  const members = { voters: ['a', 'b', 'c'] }
  const group = new CoreCluster<PaxosMessage>({ consensus: paxos(), members })
  group.campaign('a')
  group.stabilize()
  const target = { voters: ['a', 'b', 'c'], witnesses: ['c'] }
  expect(group.rejection(group.changeMembership('a', target))).toBe('INVALID_MEMBERSHIP')
})

test('valid prepare quorums intersect all accept quorums', () => {
  const ids = [0, 1, 2, 3, 4]
  const subsets = Array.from({ length: 32 }, (_, bits) => ids.filter((at) => (bits >> at) & 1))
  for (let prepare = 1; prepare <= 5; prepare++) {
    for (let accept = 1; accept <= 5; accept++) {
      const options = resolveOptions({ quorums: { prepare, accept } })
      const meet = (a: number, b: number): boolean =>
        subsets
          .filter((set) => set.length === a)
          .every((x) =>
            subsets.filter((set) => set.length === b).every((y) => x.some((at) => y.includes(at))),
          )
      expect(quorumsError(5, options) === undefined).toBe(meet(prepare, accept))
      expect(meet(prepareQuorum(5, options), confirmQuorum(5, options))).toBe(true)
      expect(meet(acceptQuorum(5, options), inspectQuorum(5, options))).toBe(true)
    }
  }
})
