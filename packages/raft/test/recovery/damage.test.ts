// Voting and repair at a replica whose log has unreadable entries before, across or after its snapshot index.
import type {
  ConsensusCore,
  ConsensusInit,
  DurableState,
  Entry,
  IndexRange,
  NodeId,
} from '@quorate/core'
import { createRandom, encode, membershipOf, noTracer, resolveLimits } from '@quorate/core'
import { membershipPayload } from '@quorate/core/internal'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import { hardStateCodec, noHardState } from '../../src/state/hard-state.ts'
import type { RaftMessage } from '../../src/index.ts'
import { raft } from '../../src/index.ts'
import { Driven, heartbeat, vote } from '../support/driven.ts'
import { append, entriesOf, snapshotAt } from '../edges/edge-bench.ts'
import type { Group } from '../scenarios/scenarios.ts'
import { elect, live, put } from '../scenarios/scenarios.ts'

const members = membershipOf({ voters: ['a', 'b', 'c'] })

/** A replica in term 2 that held entries 1 to 6, all of term 1, and a snapshot at `snapshotIndex`. */
function start(
  snapshotIndex: number,
  faulty: readonly IndexRange[],
  commit = 3,
  appliedIndex = snapshotIndex,
  more: Partial<DurableState> = {},
) {
  const last = faulty.at(-1)?.last ?? 0
  const hardState = encode(hardStateCodec, { ...noHardState, term: 2, commit, initial: members })
  const init: ConsensusInit = {
    id: 'a',
    group: 'g',
    bootstrap: undefined,
    appliedIndex,
    now: 0,
    tracer: noTracer,
    random: createRandom(1),
    limits: resolveLimits({}),
    recovered: {
      hardState,
      snapshot: snapshotIndex === 0 ? undefined : snapshotAt(snapshotIndex, 1),
      firstIndex: 1,
      lastIndex: 6,
      epochs: [
        { from: 0, epoch: 0 },
        { from: 1, epoch: 1 },
      ],
      tail: entriesOf(1, 1, 1, 1, 1, 1, 1).filter(({ index }) => index > last),
      membershipEntries: [],
      faulty,
      ...more,
    },
  }
  const core = raft({ preVote: false, checkQuorum: false }).create(init)
  let now = 10_000
  core.step({ type: 'tick' }, 1_000)
  const receive = (from: NodeId, message: RaftMessage): ReturnType<typeof core.step> =>
    core.step({ type: 'receive', from, message }, now)
  /** Whether it votes for a log of term 1 that ends at `lastIndex`. */
  let term = 5
  const votes = (lastIndex: number): boolean => {
    term += 1
    const request = {
      type: 'vote',
      pre: false,
      transfer: true,
      relay: false,
      candidate: 'b',
    } as const
    const { sendAfterPersist } = receive('b', { ...request, term, lastIndex, lastTerm: 1 })
    const reply = sendAfterPersist.find(({ message }) => message.type === 'voteReply')?.message
    return reply?.type === 'voteReply' && reply.granted
  }
  const campaigns = (): boolean => {
    // Woken late, a replica first listens: the second time it goes on.
    for (let tick = 0; tick < 3 && core.status().role === 'follower'; tick++) {
      now = Math.max(now, Math.min(core.wakeAt, now + 5_000))
      core.step({ type: 'tick' }, now)
    }
    return core.status().role === 'candidate'
  }
  return { core, receive, votes, campaigns }
}

/** A replica that founded its group alone, was joined by two others in entry 2, and starts again. */
function joined(faulty: readonly IndexRange[]): ConsensusCore<RaftMessage> {
  const alone = membershipOf({ voters: ['a'] })
  const noop = { kind: 'noop', payload: new Uint8Array(0) } as const
  const payload = membershipPayload(membershipOf({ voters: ['a', 'b', 'c'] }, 2))
  const change: Entry = { index: 2, epoch: 1, kind: 'membership', payload }
  return raft({ electionTimeoutMs: 1_000 }).create({
    id: 'a',
    group: 'g',
    bootstrap: undefined,
    appliedIndex: 0,
    now: 0,
    tracer: noTracer,
    random: createRandom(1),
    limits: resolveLimits({}),
    recovered: {
      hardState: encode(hardStateCodec, { ...noHardState, term: 2, commit: 3, initial: alone }),
      snapshot: undefined,
      firstIndex: 1,
      lastIndex: 3,
      epochs: [
        { from: 0, epoch: 0 },
        { from: 1, epoch: 1 },
        { from: 3, epoch: 2 },
      ],
      tail: [{ index: 3, epoch: 2, ...noop }],
      membershipEntries: faulty.length === 0 ? [change] : [],
      faulty,
    },
  })
}

test.each<[string, readonly IndexRange[]]>([
  ['if its own log is intact', []],
  ['even if the entry that added the other voters is damaged', [{ first: 2, last: 2 }]],
])('a restarted replica grants no vote while the leader may hold a lease, %s', (_what, faulty) => {
  const core = joined(faulty)
  const request = { type: 'vote', term: 3, pre: false, transfer: false, relay: false } as const
  const message = { ...request, candidate: 'c', lastIndex: 3, lastTerm: 2 } as const
  const votesAt = (now: number): boolean =>
    core
      .step({ type: 'receive', from: 'c', message }, now)
      .sendAfterPersist.some(({ message: reply }) => reply.type === 'voteReply' && reply.granted)
  expect(votesAt(10)).toBe(false)
  expect(votesAt(1_100)).toBe(true)
})

test('a follower with a damaged log gets its entries back even if no client writes', () => {
  const consensus = raft({ hibernateAfterMs: 0 })
  let faulty: readonly IndexRange[] = []
  const group: Group = new CoreCluster({
    consensus: {
      ...consensus,
      create: (init) =>
        consensus.create({ ...init, recovered: { ...init.recovered, tail: [], faulty } }),
    },
    members: { voters: ['a', 'b', 'c'] },
  })
  elect(group, 'a')
  for (const text of ['x', 'y', 'z']) put(group, 'a', text)
  live(group, 1_000)
  faulty = [{ first: 3, last: 3 }]
  // Its host goes on, so no connection is lost and the leader is not told.
  group.crash('b')
  group.restart('b')
  live(group, 5_000)
  const read = group.read('b')
  live(group, 1_000)
  expect(group.calls.get(read)).toMatchObject({ state: 'done', index: 4 })
  expect(group.replica('b').appliedIndex).toBe(4)
})

test.each([
  ['the rest of its log', 1],
  ['all later entries', 3],
])(
  'a member rejoins a hibernating group even if the entry that added it is damaged, along with %s',
  (_name, first) => {
    const consensus = raft({ hibernateAfterMs: 500 })
    let faulty: readonly IndexRange[] = []
    const group: Group = new CoreCluster({
      consensus: {
        ...consensus,
        create(init) {
          if (faulty.length === 0) return consensus.create(init)
          const { membershipEntries: all } = init.recovered
          const membershipEntries = all.filter(({ index }) => index < first)
          const recovered = { ...init.recovered, tail: [], membershipEntries, faulty }
          return consensus.create({ ...init, recovered })
        },
      },
      members: { voters: ['a', 'b', 'd'] },
    })
    group.join('c')
    elect(group, 'a')
    // The first of these entries names others only.
    for (const voters of [
      ['a', 'b'],
      ['a', 'b', 'c'],
    ]) {
      const changed = group.changeMembership('a', { voters })
      live(group, 1_000)
      expect(group.calls.get(changed).state).toBe('done')
    }
    put(group, 'a', 'x')
    live(group, 3_000)
    expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
    const { lastIndex } = group.replica('a').running.status()
    group.crash('c')
    faulty = [{ first, last: lastIndex }]
    group.restart('c')
    // Its own host tells it whom it can reach, and goes on, so that the leader notices nothing.
    group.step('c', { type: 'peerReachable', peer: 'a' })
    live(group, 5_000)
    expect(group.replica('c').running.status()).toMatchObject({ lastIndex, leader: 'a' })
    expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
  },
)

describe('damaged entries that a snapshot covers do not affect voting or campaigning', () => {
  test.each([
    ['the first entry of the log', { first: 1, last: 1 }],
    ['the last two entries in the snapshot', { first: 2, last: 3 }],
    ['the last entry in the snapshot', { first: 3, last: 3 }],
  ])('when the damaged range is %s', (_name, range) => {
    const { core, votes, campaigns } = start(3, [range])
    expect(core.status()).toMatchObject({ firstIndex: 4, lastIndex: 6, commitIndex: 3 })
    expect(core.appliedPosition()).toMatchObject({ index: 3, epoch: 1 })
    expect(votes(5)).toBe(false)
    expect(votes(6)).toBe(true)
    expect(campaigns()).toBe(true)
  })
})

describe('until its log is repaired, a replica does not campaign, and refuses to vote for a shorter log if the damage is', () => {
  test.each<[string, readonly IndexRange[], number]>([
    ['after its snapshot', [{ first: 5, last: 5 }], 4],
    ['directly after its snapshot', [{ first: 4, last: 4 }], 3],
    ['across its snapshot index', [{ first: 2, last: 4 }], 3],
    ['in the whole log', [{ first: 1, last: 6 }], 3],
    [
      'both before and after its snapshot index',
      [
        { first: 1, last: 2 },
        { first: 6, last: 6 },
      ],
      5,
    ],
  ])('%s', (_name, faulty, lastIndex) => {
    const { core, receive, votes, campaigns } = start(3, faulty)
    expect(core.status()).toMatchObject({ lastIndex, commitIndex: 3 })
    // It held six entries: no candidate with fewer gets its vote, and until it has them again it does not lead.
    expect(votes(5)).toBe(false)
    expect(campaigns()).toBe(false)
    // The term of a last entry that cannot be read may be any: one of the leader's own settles it.
    const terms = Array.from({ length: 6 - lastIndex }, () => 1)
    const rest = entriesOf(lastIndex + 1, ...terms, 20)
    const { persist } = receive('c', append(20, [lastIndex, 1], rest))
    // What is damaged is cut off before anything is written behind it.
    expect(persist).toMatchObject({ truncateFrom: lastIndex + 1, append: rest })
    expect(core.status()).toMatchObject({ lastIndex: 7 })
    expect(campaigns()).toBe(true)
  })
})

test('a restart does not change which candidates a replica with an unreadable last entry votes for', () => {
  const faulty = [{ first: 6, last: 6 }]
  const before = { ...noHardState, term: 1, commit: 3, initial: members }
  const { receive } = start(0, faulty, 3, 0, { hardState: encode(hardStateCodec, before) })
  const request = { type: 'vote', term: 2, pre: false, transfer: true, relay: false } as const
  const { persist, sendAfterPersist } = receive('b', {
    ...request,
    candidate: 'b',
    lastIndex: 6,
    lastTerm: 1,
  })
  expect(sendAfterPersist[0]?.message).toMatchObject({ type: 'voteReply', granted: true })
  // It starts again before a leader has sent the entry: now its term is that of its vote.
  const again = start(0, faulty, 3, 0, { hardState: persist?.hardState })
  expect(again.votes(5)).toBe(false)
  expect(again.votes(6)).toBe(true)
})

test('installing a snapshot that conflicts with the log removes both the conflicting and the damaged entries', () => {
  const { core, receive } = start(0, [{ first: 5, last: 6 }], 2)
  expect(core.status()).toMatchObject({ firstIndex: 1, lastIndex: 4, commitIndex: 2 })
  const snapshot = snapshotAt(4, 2)
  receive('c', { type: 'snapshotOffer', term: 20, id: 1, snapshot, others: [] })
  const { persist } = core.step({ type: 'snapshotFetched', snapshot }, core.wakeAt)
  // Entries 3 and 4 are not what the snapshot stands for: left behind they would come back.
  expect(persist).toMatchObject({ truncateFrom: 3, compactTo: 4, snapshot })
  expect(core.status()).toMatchObject({ firstIndex: 5, lastIndex: 4 })
})

test('a state machine that is ahead of a damaged log is not rolled back by an older snapshot', () => {
  const { core, receive } = start(3, [{ first: 5, last: 6 }], 6, 6)
  expect(core.status()).toMatchObject({ lastIndex: 4, commitIndex: 4, appliedIndex: 6 })
  const snapshot = snapshotAt(5, 1)
  receive('c', { type: 'snapshotOffer', term: 20, id: 1, snapshot, others: [] })
  const { persist, install } = core.step({ type: 'snapshotFetched', snapshot }, 10_000)
  expect(persist).toMatchObject({ snapshot, compactTo: 5 })
  expect(install).toBeUndefined()
  // Nor is anything that it contains applied again.
  const effects = receive('c', append(20, [5, 1], entriesOf(6, 1, 20), 7))
  const persistedAll = (last: number): ReturnType<typeof receive> => {
    for (let seq = 1; seq < last; seq++) core.step({ type: 'persisted', seq }, 10_000)
    return core.step({ type: 'persisted', seq: last }, 10_000)
  }
  expect(effects.apply).toEqual([])
  const done = persistedAll(effects.persist?.seq as number)
  expect(done.apply.map(({ index }) => index)).toEqual([7])
})

test('a replica whose state machine is ahead of its damaged log can restart during the repair', () => {
  const { core, receive } = start(0, [{ first: 5, last: 6 }], 6, 6)
  expect(core.status()).toMatchObject({ lastIndex: 4, appliedIndex: 6 })
  expect(core.appliedPosition()).toMatchObject({ index: 0 })
  // It crashes once the first of the entries that it lost is there again.
  const { persist } = receive('c', append(2, [4, 1], entriesOf(5, 1), 6))
  const { hardState } = persist ?? {}
  const again = start(0, [], 6, 6, { hardState, lastIndex: 5, tail: entriesOf(1, 1, 1, 1, 1, 1) })
  expect(again.core.status()).toMatchObject({ lastIndex: 5, appliedIndex: 6 })
})

test('a conflicting append also truncates the damaged entries after the conflict', () => {
  const { core, receive } = start(0, [{ first: 5, last: 6 }], 2)
  const { persist } = receive('c', append(20, [2, 1], entriesOf(3, 20)))
  expect(persist).toMatchObject({ truncateFrom: 3, append: [{ index: 3, epoch: 20 }] })
  expect(core.status()).toMatchObject({ lastIndex: 3 })
})

test.each([
  [
    'votes for an equal log if its damaged entries are known to be obsolete (a new entry overwrites the log before the damage)',
    3,
    true,
  ],
  [
    'refuses to vote for an equal log if its damaged entries are not known to be obsolete (a new entry only replaces the first of them)',
    4,
    false,
  ],
])('a replica %s', (_, prevIndex, granted) => {
  const { receive } = start(0, [{ first: 5, last: 6 }])
  const index = prevIndex + 1
  const entries = [{ index, epoch: 2, kind: 'noop', payload: new Uint8Array(0) } as const]
  receive('c', { type: 'append', term: 2, id: 1, prevIndex, prevTerm: 1, commit: 3, entries })
  const request = {
    type: 'vote',
    pre: false,
    transfer: true,
    relay: false,
    candidate: 'b',
  } as const
  const { sendAfterPersist } = receive('b', {
    ...request,
    term: 9,
    lastIndex: index,
    lastTerm: 2,
  })
  expect(sendAfterPersist.map(({ message }) => message)).toMatchObject([{ granted }])
})

test.each([
  ['votes for an equal log if a new snapshot shows that its damaged entries are obsolete', 4, true],
  [
    'refuses to vote for an equal log if a new snapshot covers only the first of its damaged entries',
    5,
    false,
  ],
])('a replica %s', (_, index, granted) => {
  const { core, receive } = start(0, [{ first: 5, last: 6 }])
  const snapshot = snapshotAt(index, 2)
  receive('c', { type: 'snapshotOffer', term: 2, id: 1, snapshot, others: [] })
  core.step({ type: 'snapshotFetched', snapshot }, 10_000)
  const request = vote({ term: 9, transfer: true, lastIndex: index, lastTerm: 2 })
  const { sendAfterPersist } = receive('c', request)
  expect(sendAfterPersist.map(({ message }) => message)).toMatchObject([{ granted }])
})

test('a voter whose damaged log was replaced by a snapshot at a lower index votes in the next election', () => {
  const group: Group = new CoreCluster({ consensus: raft(), members: { voters: ['a', 'b', 'c'] } })
  elect(group, 'a')
  group.partition(['a'], ['b', 'c'])
  group.propose('a', ...Array.from({ length: 10 }, () => new Uint8Array(1)))
  live(group, 5_000)
  const leader = group.leader() as NodeId
  put(group, leader, 'x')
  group.snapshot(leader)
  // It stores the leader's term, and none of its entries.
  const { epoch } = group.replica(leader).running.status()
  group.step('a', { type: 'receive', from: leader, message: heartbeat({ term: epoch }) })
  group.stabilize()
  group.crash('a')
  group.damage('a', 11)
  group.restart('a')
  group.heal()
  live(group, 3_000)
  expect(group.replica('a').appliedIndex).toBe(3)
  group.crash(leader)
  live(group, 10_000)
  expect(group.leader()).toBeDefined()
})

/** A group on storages that know the term of an entry which they cannot read. */
function withKnownTerms(voters: readonly NodeId[]): Group {
  const consensus = raft()
  const create = (init: ConsensusInit): ConsensusCore<RaftMessage> =>
    consensus.create({ ...init, recovered: { ...init.recovered, lastEpochKnown: true } })
  return new CoreCluster({ consensus: { ...consensus, create }, members: { voters } })
}

describe('an unreadable last entry whose term is known', () => {
  test.each([
    ['two voters', ['a', 'b']],
    ['two of three voters', ['a', 'b', 'c']],
  ])(
    'does not prevent an election among %s after a crash in a term without entries',
    (_, voters) => {
      const group = withKnownTerms(voters)
      elect(group, 'a')
      put(group, 'a', 'x')
      // The power fails when b has stored the term of its election, and no entry of that term.
      group.transfer('a', 'b')
      for (const flight of group.matching({ to: 'b' })) group.deliver(flight)
      group.persist('b')
      expect(group.replica('b').running.status()).toMatchObject({ epoch: 2, lastIndex: 2 })
      for (const id of voters) group.crash(id)
      for (const flight of group.matching()) group.drop(flight)
      group.damage('b', 2)
      for (const id of ['a', 'b']) group.restart(id)
      live(group, 10_000)
      expect(group.leader()).toBe('a')
      put(group, 'a', 'y')
      expect(group.replica('b').appliedIndex).toBe(4)
    },
  )

  test('makes the replica refuse its vote to a candidate that lacks the entry', () => {
    const { votes } = start(0, [{ first: 6, last: 6 }], 3, 0, { lastEpochKnown: true })
    expect([votes(5), votes(6)]).toEqual([false, true])
  })

  test('no longer keeps the replica from campaigning once a later leader overwrites the entry', () => {
    const { receive, campaigns } = start(0, [{ first: 5, last: 6 }], 3, 0, { lastEpochKnown: true })
    receive('c', append(2, [4, 1], entriesOf(5, 2)))
    expect(campaigns()).toBe(true)
  })
})

test('when voting, a replica assumes that an unreadable last entry of unknown term is from the current term', () => {
  expect(start(0, [{ first: 6, last: 6 }]).votes(6)).toBe(false)
})

describe('a replica that does not know the members of a hibernating group', () => {
  /** A group in which `c` has missed nothing, and whose other members have been replaced. */
  function replaced(): Group {
    const group: Group = new CoreCluster({ consensus: raft({ hibernateAfterMs: 500 }), members })
    elect(group, 'a')
    put(group, 'a', 'x')
    for (const id of ['d', 'e']) group.join(id)
    group.changeMembership('a', { voters: ['c', 'd', 'e'] })
    live(group, 1_000)
    for (const id of ['a', 'b']) group.crash(id)
    group.transfer(group.leader() as NodeId, 'd')
    live(group, 2_000)
    return group
  }

  test.each(['damaged', 'empty'])(
    'asks for the members again after its request is lost, if its log is %s',
    (kind) => {
      const group = replaced()
      if (kind === 'damaged') group.damage('c', 2)
      else group.loseDisk('c')
      group.restart('c')
      for (const peer of ['d', 'e']) group.step('c', { type: 'peerReachable', peer })
      for (const flight of group.matching()) group.drop(flight)
      live(group, 4_000)
      expect(group.replica('c').running.status().membership.voters).toEqual(['c', 'd', 'e'])
    },
  )

  test.each(['damaged', 'empty'])(
    'asks for the members again after a late heartbeat, if its log is %s',
    (kind) => {
      const group = replaced()
      group.read('d')
      const [late] = group.matching({ to: 'c' })
      live(group, 1_000)
      if (kind === 'damaged') group.damage('c', 2)
      else group.loseDisk('c')
      group.restart('c')
      for (const peer of ['d', 'e']) group.step('c', { type: 'peerReachable', peer })
      group.step('c', { type: 'receive', from: 'd', message: late?.message as RaftMessage })
      expect(group.replica('c').running.status().leader).toBe('d')
      // Only the leader can be asked.
      group.crash('e')
      group.persist('c')
      for (const flight of group.matching()) group.drop(flight)
      live(group, 4_000)
      expect(group.replica('c').running.status().membership.voters).toEqual(['c', 'd', 'e'])
    },
  )

  test.each(['damaged', 'empty'])(
    'asks for the members again after late entries arrive, if its log is %s',
    (kind) => {
      const group: Group = new CoreCluster({ consensus: raft({ hibernateAfterMs: 500 }), members })
      const sent: RaftMessage[] = []
      group.watch = (event) => {
        if (event.type === 'send' && event.message.to === 'c') sent.push(event.message.message)
      }
      elect(group, 'a')
      put(group, 'a', 'x')
      live(group, 1_000)
      if (kind === 'damaged') group.damage('c', 2)
      else group.loseDisk('c')
      group.restart('c')
      group.step('c', { type: 'peerReachable', peer: 'a' })
      const late = sent.find(({ type }) => type === 'append') as RaftMessage
      group.step('c', { type: 'receive', from: 'a', message: late })
      group.persist('c')
      for (const flight of group.matching()) group.drop(flight)
      live(group, 2_500)
      expect(group.replica('c').running.status().commitIndex).toBeGreaterThanOrEqual(2)
    },
  )

  test('stops asking once the leader has readmitted it and sent entries', () => {
    const a = new Driven({ joins: true })
    a.step({ type: 'peerReachable', peer: 'b' })
    a.from('b', heartbeat())
    a.from('b', heartbeat({ vouch: a.take('heartbeatReply')[0]?.blank ?? 0 }))
    a.from('b', append(1, [0, 0], entriesOf(1, 1)))
    a.forget()
    a.runTo(5_000)
    expect(a.take('wake')).toEqual([])
  })

  test('does not wake the group if it is not a member', () => {
    const group = replaced()
    group.join('f')
    group.step('f', { type: 'peerReachable', peer: 'd' })
    group.stabilize()
    expect(group.replica('d').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
  })
})
