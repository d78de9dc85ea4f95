// Regression tests, on a single core, for bugs that other implementations of Raft have had.
import type { ConsensusInit, Entry, NodeId } from '@quorate/core'
import {
  createRandom,
  encode,
  encodeUtf8,
  membershipCodec,
  membershipOf,
  noTracer,
  resolveLimits,
} from '@quorate/core'
import { expect, test } from 'vitest'
import { hardStateCodec, noHardState } from '../../src/state/hard-state.ts'
import type { RaftMessage } from '../../src/index.ts'
import { raft } from '../../src/index.ts'
import type { RaftState } from '../../src/state/state.ts'
import { append, Bench, entriesOf, snapshotAt, voted } from '../edges/edge-bench.ts'

test('a candidate adopts the later term of a refused pre-vote and becomes a follower', () => {
  const bench = new Bench(noTracer)
  bench.now = bench.core.wakeAt
  bench.step({ type: 'tick' })
  expect(bench.core.status()).toMatchObject({ role: 'candidate', epoch: 0 })
  const refused = { type: 'voteReply', pre: true, granted: false, candidate: 'a' } as const
  bench.from('b', { ...refused, term: 5, voter: 'b' })
  expect(bench.core.status()).toMatchObject({ role: 'follower', epoch: 5 })
})

test('a replica answers an append or a pre-vote of an earlier term with its own term', () => {
  const bench = new Bench(noTracer)
  bench.from('b', append(3, [0, 0], entriesOf(1, 3)))
  const late = bench.from('c', append(2, [0, 0], entriesOf(1, 2)))
  expect(late.send).toMatchObject([{ to: 'c', message: { type: 'heartbeatReply', term: 3 } }])
  const poll = { type: 'vote', pre: true, transfer: false, relay: false, candidate: 'c' } as const
  const asked = bench.from('c', { ...poll, term: 2, lastIndex: 9, lastTerm: 2 })
  expect(asked.sendAfterPersist).toMatchObject([{ message: { granted: false, term: 3 } }])
})

test('a follower holds back its heartbeat reply until the new term is durable', () => {
  const bench = new Bench(noTracer)
  const beat = { round: 1, commit: 0, leaderCommit: 0, echo: 0, hibernate: false } as const
  const first = bench.from('b', { type: 'heartbeat', term: 1, ...beat, vouch: 0 })
  expect(first.send).toEqual([])
  expect(first.sendAfterPersist).toMatchObject([{ message: { type: 'heartbeatReply' } }])
  bench.persisted()
  const next = bench.from('b', { type: 'heartbeat', term: 1, ...beat, round: 2, vouch: 0 })
  expect(next.send).toMatchObject([{ message: { type: 'heartbeatReply', round: 2 } }])
})

/** A replica that starts from a log, with members a, b and c at its beginning. */
function started(entries: readonly Entry[], commit: number): ConsensusInit {
  const initial = membershipOf({ voters: ['a', 'b', 'c'] })
  const term = entries.at(-1)?.epoch ?? 0
  return {
    id: 'a',
    group: 'g',
    bootstrap: undefined,
    appliedIndex: 0,
    now: 0,
    tracer: noTracer,
    random: createRandom(1),
    limits: resolveLimits({}),
    recovered: {
      hardState: encode(hardStateCodec, { ...noHardState, term, commit, initial }),
      snapshot: undefined,
      firstIndex: 1,
      lastIndex: entries.length,
      epochs: [
        { from: 0, epoch: 0 },
        ...entries.map(({ index, epoch }) => ({ from: index, epoch })),
      ],
      tail: entries,
      membershipEntries: entries.filter(({ kind }) => kind === 'membership'),
      faulty: [],
    },
  }
}

function membersEntry(index: number, version: number, ...voters: NodeId[]): Entry {
  const payload = encode(membershipCodec, membershipOf({ voters }, version))
  return { index, epoch: 1, kind: 'membership', payload }
}

test('a sole voter campaigns immediately only if the removal of the other voters is committed', () => {
  const entries = [...entriesOf(1, 1), membersEntry(2, 2, 'a')]
  expect(raft().create(started(entries, 2)).wakeAt).toBe(0)
  // The others may elect by the membership before.
  expect(raft().create(started(entries, 1)).wakeAt).toBeGreaterThanOrEqual(1_000)
})

test('a follower does not reuse the IDs of forwarded reads after a restart', () => {
  const tokens = new Set<number>()
  for (let start = 0; start < 20; start++) {
    const core = raft().create({ ...started(entriesOf(1, 1), 1), random: createRandom(start) })
    const receive = (message: RaftMessage): unknown =>
      core.step({ type: 'receive', from: 'b', message }, 0)
    receive(append(1, [1, 1], [], 1))
    for (let id = 0; id < 5; id++) {
      const [sent] = core.step({ type: 'read', id, mode: 'quorum' }, 0).send
      if (sent?.message.type === 'read') tokens.add(sent.message.token)
    }
  }
  expect(tokens.size).toBe(100)
})

test('entries that were read from disk for one peer are sent only to that peer', () => {
  const bench = new Bench(noTracer, {}, { logWindowBytesMax: 100 })
  bench.lead()
  const reply = { type: 'appendReply', term: 1, ok: true, hint: 0, hintTerm: 0 } as const
  bench.from('b', { ...reply, id: 1, index: 1, blank: 0 })
  bench.step({ type: 'applied', index: 1 })
  for (let n = 0; n < 3; n++) {
    bench.step({ type: 'propose', id: n, commands: [encodeUtf8('x')] })
    bench.persisted()
    bench.from('b', { ...reply, id: n + 3, index: n + 2, blank: 0 })
    bench.step({ type: 'applied', index: n + 2 })
  }
  const { readEntries } = bench.from('c', { ...reply, id: 2, index: 1, blank: 0 })
  const id = readEntries[0]?.id as number
  const { send } = bench.step({ type: 'entriesRead', id, entries: entriesOf(2, 1, 1, 1) })
  expect(send.map(({ to }) => to)).toEqual(['c'])
})

test('a heartbeat from an older term is rejected even if the current term exceeds 32 bits', () => {
  const bench = new Bench(noTracer)
  const term = 2 ** 32 + 5
  bench.from('b', append(term, [0, 0], entriesOf(1, term)))
  const beat = { round: 9, commit: 0, leaderCommit: 0, echo: 0, hibernate: false } as const
  const { send } = bench.from('b', { type: 'heartbeat', term: 7, ...beat, vouch: 0 })
  expect(send).toMatchObject([{ message: { type: 'heartbeatReply', term, round: 0 } }])
})

test('a follower reports a member as leaderless only after a direct pre-vote request from that member', () => {
  const bench = new Bench(noTracer)
  bench.from('b', append(1, [0, 0], entriesOf(1, 1)))
  bench.persisted()
  const poll = { type: 'vote', term: 2, pre: true, transfer: false, relay: false } as const
  const last = { lastIndex: 1, lastTerm: 1 } as const
  const beat = { round: 1, commit: 0, leaderCommit: 0, echo: 0, hibernate: false } as const
  const starved = (): unknown =>
    bench.from('b', { type: 'heartbeat', term: 1, ...beat, vouch: 0 }).send[0]?.message
  bench.from('b', { ...poll, ...last, candidate: 'c' })
  bench.from('x', { ...poll, ...last, candidate: 'x' })
  expect(starved()).toMatchObject({ starved: [] })
  bench.from('c', { ...poll, ...last, candidate: 'c' })
  expect(starved()).toMatchObject({ starved: ['c'] })
})

const acknowledged = { type: 'appendReply', term: 1, ok: true, hint: 0, hintTerm: 0 } as const

test('a rejected append does not advance the match index of the peer', () => {
  const bench = new Bench(noTracer)
  bench.lead()
  bench.step({ type: 'propose', id: 1, commands: [encodeUtf8('x'), encodeUtf8('y')] })
  bench.from('c', { ...acknowledged, ok: false, id: 2, index: 2, blank: 0 })
  expect(bench.core.status().peers).toMatchObject([{ id: 'b' }, { id: 'c', matchIndex: 0 }])
})

test("a leader resets a peer's match index when a rejected append reveals a lost log", () => {
  const bench = new Bench(noTracer)
  bench.lead()
  bench.step({ type: 'propose', id: 1, commands: [encodeUtf8('x'), encodeUtf8('y')] })
  bench.from('c', { ...acknowledged, id: 2, index: 3, blank: 0 })
  const refused = { ...acknowledged, ok: false, id: 3, index: 3, blank: 0 } as const
  bench.step({ type: 'propose', id: 2, commands: [encodeUtf8('z')] })
  bench.from('c', { ...refused, hint: 2, hintTerm: 0 })
  expect(bench.core.status().peers).toMatchObject([{ id: 'b' }, { id: 'c', matchIndex: 0 }])
})

test('in joint consensus, a leader that is the only new voter cannot confirm a read alone', () => {
  const bench = new Bench(noTracer)
  bench.lead()
  bench.from('b', { ...acknowledged, id: 1, index: 1, blank: 0 })
  const change = { type: 'changeMembership', id: 1, target: { voters: ['a'] } } as const
  bench.step({ ...change, expectedVersion: undefined })
  expect(bench.core.status().membership).toMatchObject({ voters: ['a'], outgoing: ['a', 'b', 'c'] })
  expect(bench.step({ type: 'read', id: 2, mode: 'quorum' }).reads).toEqual([])
})

test('a snapshot taken during joint consensus restores both the old and the new voters', () => {
  const bench = new Bench(noTracer)
  const joint = { ...membershipOf({ voters: ['a', 'd'] }, 2), outgoing: ['a', 'b', 'c'] }
  const snapshot = { ...snapshotAt(4, 1), membership: joint }
  bench.from('b', { type: 'snapshotOffer', term: 1, id: 1, snapshot, others: [] })
  bench.step({ type: 'snapshotFetched', snapshot })
  expect(bench.core.status().membership).toEqual(joint)
})

test('a snapshot records the membership at its own index, not a later membership in the log', () => {
  const bench = new Bench(noTracer)
  const entries = [...entriesOf(1, 1, 1), membersEntry(3, 2, 'a', 'b')]
  bench.from('b', append(1, [0, 0], entries, 2))
  bench.persisted()
  bench.step({ type: 'applied', index: 2 })
  const taken = bench.step({ type: 'snapshotTaken', snapshot: snapshotAt(2, 1), compactTo: 0 })
  expect(taken.persist?.snapshot?.membership).toMatchObject({ version: 1, voters: ['a', 'b', 'c'] })
})

test('truncating two membership entries restores the membership that preceded both entries', () => {
  const bench = new Bench(noTracer)
  const changes = [membersEntry(2, 2, 'a', 'b'), membersEntry(3, 3, 'a')]
  bench.from('b', append(1, [0, 0], [...entriesOf(1, 1), ...changes]))
  expect(bench.core.status().membership.version).toBe(3)
  bench.from('c', append(2, [1, 1], entriesOf(2, 2)))
  expect(bench.core.status().membership).toMatchObject({ version: 1, voters: ['a', 'b', 'c'] })
})

test('a snapshot never replaces a newer snapshot', () => {
  const bench = new Bench(noTracer)
  bench.from('b', append(1, [0, 0], entriesOf(1, 1, 1, 1), 3))
  bench.persisted()
  bench.step({ type: 'applied', index: 3 })
  const take = (index: number): unknown =>
    bench.step({ type: 'snapshotTaken', snapshot: snapshotAt(index, 1), compactTo: 0 }).persist
  expect(take(3)).toBeDefined()
  expect(take(2)).toBeUndefined()
})

test('a read reply from the leader does not advance the commit index of a follower', () => {
  const bench = new Bench(noTracer)
  bench.from('b', append(1, [0, 0], entriesOf(1, 1, 1, 1), 1))
  const [sent] = bench.step({ type: 'read', id: 1, mode: 'quorum' }).send
  const token = sent?.message.type === 'read' ? sent.message.token : 0
  const { reads } = bench.from('b', { type: 'readReply', term: 1, token, index: 3 })
  expect(reads).toEqual([{ id: 1, index: 3 }])
  expect(bench.core.status().commitIndex).toBe(1)
})

test('a membership change with the wrong expectedVersion is rejected with CONFLICT', () => {
  const bench = new Bench(noTracer)
  bench.lead()
  bench.from('b', { ...acknowledged, id: 1, index: 1, blank: 0 })
  const change = { type: 'changeMembership', target: { voters: ['a', 'b'] } } as const
  const refused = bench.step({ ...change, id: 1, expectedVersion: 2 })
  expect(refused.rejected).toMatchObject([{ id: 1, code: 'CONFLICT' }])
  expect(bench.step({ ...change, id: 2, expectedVersion: 1 }).rejected).toEqual([])
})

test('a leader does not resend acknowledged entries if the follower later claims to lack them', () => {
  const bench = new Bench(noTracer)
  bench.lead()
  bench.step({ type: 'propose', id: 1, commands: [encodeUtf8('x'), encodeUtf8('y')] })
  bench.from('c', { ...acknowledged, id: 2, index: 3, blank: 0 })
  bench.step({ type: 'propose', id: 2, commands: [encodeUtf8('z')] })
  bench.from('c', { ...acknowledged, ok: false, id: 3, index: 3, hint: 3, blank: 0 })
  const [, c] = bench.core.status().peers
  expect(c).toMatchObject({ matchIndex: 3 })
  expect(c?.nextIndex).toBeGreaterThan(3)
})

test("a follower does not hibernate until it has reached the leader's commit index", () => {
  const bench = new Bench(noTracer, { hibernateAfterMs: 500 })
  bench.from('b', append(1, [0, 0], entriesOf(1, 1, 1), 1))
  const beat = { round: 1, echo: 0, hibernate: true, vouch: 0 } as const
  bench.from('b', { type: 'heartbeat', term: 1, ...beat, commit: 1, leaderCommit: 2 })
  expect(Number.isFinite(bench.core.wakeAt)).toBe(true)
  bench.from('b', { type: 'heartbeat', term: 1, ...beat, commit: 2, leaderCommit: 2 })
  expect(bench.core.wakeAt).toBe(Number.POSITIVE_INFINITY)
})

test('a candidate neither counts nor stores votes from replicas that are not voters', () => {
  const bench = new Bench(noTracer, { preVote: false })
  bench.now = bench.core.wakeAt
  bench.step({ type: 'tick' })
  const { votes } = (bench.core as unknown as { readonly r: RaftState }).r
  for (let n = 0; n < 1_000; n++) bench.from('b', { ...voted('b', true), voter: `x${n}` })
  expect(votes.size).toBe(0)
  bench.persisted()
  expect(bench.core.status().role).toBe('candidate')
})

test('a replica ignores a message with the maximum term, which would prevent later elections', () => {
  const bench = new Bench(noTracer)
  const beat = {
    round: 1,
    commit: 0,
    leaderCommit: 0,
    echo: 0,
    hibernate: false,
    vouch: 0,
  } as const
  const last = 2 ** 53 - 1
  bench.from('b', { type: 'heartbeat', ...beat, term: last })
  expect(bench.core.status().epoch).toBe(0)
  // However far a peer has driven the terms, those after are taken.
  const far = 2 ** 53 - 2 ** 32
  bench.from('b', { type: 'heartbeat', ...beat, term: far })
  bench.from('b', { type: 'heartbeat', ...beat, term: far + 1 })
  expect(bench.core.status()).toMatchObject({ epoch: far + 1, leader: 'b' })
  bench.from('b', { type: 'heartbeat', ...beat, term: last })
  expect(bench.core.status().epoch).toBe(far + 1)
})
