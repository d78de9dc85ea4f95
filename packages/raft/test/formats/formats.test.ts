// Formats that other versions and tools depend on: messages, hard state, trace events and the write batch of a forced
// recovery.
import type { DurableState, Entry } from '@quorate/core'
import { decode, encode, membershipCodec, membershipOf } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import { raftCodec } from '../../src/wire/codec.ts'
import type { RaftMessage } from '../../src/index.ts'
import { raft } from '../../src/index.ts'
import { bestSurvivor, planQuorumLoss } from '../../src/quorum-loss.ts'
import type { HardState } from '../../src/state/hard-state.ts'
import { hardStateCodec, noHardState } from '../../src/state/hard-state.ts'
import { ndjsonTracer } from '../../src/trace.ts'
import { abc, follower, heartbeat, leader, stored, vote } from '../support/driven.ts'
import { append, entriesOf, snapshotAt, voted } from '../edges/edge-bench.ts'

const hex = (text: string): Uint8Array =>
  Uint8Array.from(Buffer.from(text.replaceAll(' ', ''), 'hex'))

const malformed = expect.objectContaining({ code: 'MALFORMED' }) as Error

const members = membershipOf({ voters: ['a'] })

test('raft() reports the name "raft", wire version 1 and storage format 1', () => {
  for (const factory of [raft(), raft().alone]) {
    expect(factory).toMatchObject({ name: 'raft', wireVersion: 1, format: 1 })
  }
})

describe('wire version 1', () => {
  const term = 9
  const entries: Entry[] = [
    { index: 4, epoch: 4, kind: 'command', payload: Uint8Array.of(0xff) },
    { index: 5, epoch: 6, kind: 'noop', payload: new Uint8Array(0) },
  ]
  const snapshot = { id: 's', index: 3, epoch: 4, sizeBytes: 5, checksum: 6, membership: members }

  test.each<[string, string, RaftMessage]>([
    ['a pre-vote request', '00 02 01 03 01 0163', vote({ pre: true })],
    ['a vote request in a leadership transfer', '00 02 02 03 01 0163', vote({ transfer: true })],
    ['a vote request that is to be relayed', '00 02 04 03 01 0163', vote({ relay: true })],
    ['a vote reply', '01 01 02 0161 0162', voted('b', true)],
    ['an append', '02 09 01 03 04 02 02 0001ff 810200', append(term, [3, 4], entries, 2)],
    [
      'an append reply',
      '03 09 01 02 03 04 05 06',
      { type: 'appendReply', term, ok: true, id: 2, index: 3, hint: 4, hintTerm: 5, blank: 6 },
    ],
    [
      'a heartbeat',
      '04 01 01 02 03 04 05 06',
      heartbeat({ hibernate: true, round: 2, commit: 3, leaderCommit: 4, echo: 5, vouch: 6 }),
    ],
    [
      'a heartbeat reply',
      '05 09 01 02 03 04 05 01 0163',
      {
        type: 'heartbeatReply',
        term,
        hibernating: true,
        round: 2,
        stamp: 3,
        priority: 4,
        blank: 5,
        starved: ['c'],
      },
    ],
    ['a commit message', '06 09 02', { type: 'commit', term, commit: 2 }],
    [
      'a snapshot offer',
      '07 09 02 01 0163 0173 03 04 05 06000000 01 010161 00000000',
      { type: 'snapshotOffer', term, id: 2, others: ['c'], snapshot },
    ],
    ['a timeoutNow message', '08 09', { type: 'timeoutNow', term }],
    ['a read request', '09 09 01 02', { type: 'read', term, lease: true, token: 2 }],
    ['a read reply', '0a 09 02 03', { type: 'readReply', term, token: 2, index: 3 }],
    ['a wake message', '0b 09', { type: 'wake', term }],
    ['a state transfer request', '0c 09 02', { type: 'refill', term, index: 2 }],
  ])('has a fixed encoding for %s', (_name, bytes, message) => {
    expect(encode(raftCodec, message)).toEqual(hex(`01${bytes}`))
    expect(decode(raftCodec, hex(`01${bytes}`))).toEqual(message)
  })

  test.each([
    ['an unknown kind', '0d 09'],
    ['an unknown flag', '09 09 02 02'],
    ['an invalid candidate', '00 02 01 03 01 012f'],
    ['an invalid id in a list', '05 09 01 02 03 04 05 01 012f'],
    ['an entry of a later term than the message', '02 05 01 03 04 02 01 810200'],
  ])('refuses a message with %s', (_name, bytes) => {
    expect(() => decode(raftCodec, hex(`01${bytes}`))).toThrow(malformed)
  })
})

describe('a hard state of format 1', () => {
  test.each<[string, string, Partial<HardState>]>([
    [
      'a term, a vote, a commit index and a lost entry',
      '01 09 0162 02 03 04 00',
      { term: 9, vote: 'b', commit: 2, lostIndex: 3, lostTerm: 4 },
    ],
    ['that the replica lost its state', '01 00 00 00 00 00 01', { hasLostState: true }],
    ['the initial membership', '01 00 00 00 00 00 02 01 010161 00000000', { initial: members }],
    ['that the log lacks commands', '01 00 00 00 00 00 04', { lacksCommands: true }],
  ])('is decoded correctly if it records %s', (_name, bytes, fields) => {
    expect(decode(hardStateCodec, hex(bytes))).toEqual({ ...noHardState, ...fields })
  })

  test.each([
    ['a later version', '02 00 00 00 00 00 00'],
    ['version 0', '00 00 00 00 00 00 00'],
    ['an unknown flag', '01 00 00 00 00 00 08'],
  ])('is refused if it has %s', (_name, bytes) =>
    expect(() => decode(hardStateCodec, hex(bytes))).toThrow(malformed),
  )
})

describe('a trace', () => {
  /** Without the fields that all lines have. */
  const shown = (line: string): string => line.replace(/"v":1,"n":\d+,"event":|"id":"a",/g, '')

  test('records the events of a leader in order', () => {
    const lines: string[] = []
    const a = leader({ tracer: ndjsonTracer((line) => lines.push(shown(line))) })
    a.answering = ['b']
    a.propose(1, 1)
    a.change({ ...abc, learners: ['l'] })
    a.settle()
    a.snapshot(4)
    a.step({ type: 'peerReachable', peer: 'c' })
    a.transfer('b')
    a.from('b', heartbeat({ term: 2 }))
    expect(lines.slice(2)).toEqual([
      '{"append","term":1,"from":1,"count":1}',
      '{"become-leader","term":1,"index":1}',
      '{"commit","term":1,"index":1}',
      '{"append","term":1,"from":2,"count":2}',
      '{"append","term":1,"from":4,"count":1}',
      '{"membership","term":1,"version":2,"index":4}',
      '{"commit","term":1,"index":3}',
      '{"commit","term":1,"index":4}',
      '{"offer-snapshot","term":1,"to":"c","index":4}',
      '{"transfer","term":1,"to":"b"}',
      '{"become-follower","term":2,"leader":null}',
      '{"become-follower","term":2,"leader":"b"}',
    ])
  })

  test('records the events of a follower in order', () => {
    const lines: string[] = []
    const a = follower({ tracer: ndjsonTracer((line) => lines.push(shown(line))) })
    a.from('b', append(1, [3, 1], entriesOf(4, 1)))
    a.from('c', heartbeat({ term: 2 }))
    lines.length = 0
    a.from('c', append(2, [3, 1], entriesOf(4, 2, 2), 4))
    const snapshot = snapshotAt(9, 2)
    a.from('c', { type: 'snapshotOffer', term: 2, id: 1, snapshot, others: [] })
    a.step({ type: 'snapshotFetched', snapshot })
    expect(lines).toEqual([
      '{"truncate","term":2,"from":4}',
      '{"append","term":2,"from":4,"count":2}',
      '{"commit","term":2,"index":4}',
      '{"fetch-snapshot","term":2,"index":9,"from":"c"}',
      '{"install-snapshot","term":2,"index":9}',
    ])
  })

  test('numbers its lines, including coverage marks, independently of other traces', () => {
    const lines: string[] = []
    ndjsonTracer(() => {}).event('other', {})
    const tracer = ndjsonTracer((line) => lines.push(line), { marks: true })
    tracer.mark('x/y')
    tracer.event('z', {})
    expect(lines).toEqual([
      '{"v":1,"n":1,"event":"mark","name":"x/y"}',
      '{"v":1,"n":2,"event":"z"}',
    ])
  })
})

describe('in a forced recovery after quorum loss,', () => {
  test('the recovery plan makes the survivor the only voter, in a new term', () => {
    const joint = {
      version: 7,
      voters: ['b', 'w'],
      learners: ['l'],
      witnesses: ['w'],
      outgoing: ['a', 'b'],
      learnersNext: ['a'],
    }
    const payload = encode(membershipCodec, joint)
    const hard = { term: 5, vote: 'b', commit: 1, hasLostState: true, lostIndex: 9, lostTerm: 4 }
    const state: DurableState = {
      ...stored([1, 1, 2], hard),
      membershipEntries: [{ index: 3, epoch: 2, kind: 'membership', payload }],
    }
    const { batch, ...plan } = planQuorumLoss('a', state, 3)
    const after = membershipOf({ voters: ['a'] }, 8)
    const position = { lastIndex: 3, lastTerm: 2, commitIndex: 3, undecided: 0 }
    expect(plan).toEqual({ survivor: 'a', before: joint, after, ...position })
    expect(planQuorumLoss('a', state)).toMatchObject({ commitIndex: 1, undecided: 2 })
    const initial = membershipOf(abc)
    expect(batch).toEqual({
      seq: 1,
      hardState: encode(hardStateCodec, { ...noHardState, term: 6, commit: 1, initial }),
      append: [{ index: 4, epoch: 6, kind: 'membership', payload: encode(membershipCodec, after) }],
    })
  })

  test.each<[string, DurableState, DurableState]>([
    ['a later last log term over a longer log', stored([1, 1, 1]), stored([1, 2])],
    [
      'a longer log over a higher current term',
      stored([1], { term: 9, commit: 1 }),
      stored([1, 1]),
    ],
    [
      'a log with commands over a longer log without commands',
      stored([1, 1], { lacksCommands: true }),
      stored([1]),
    ],
  ])('bestSurvivor prefers %s', (_name, worse, better) => {
    const best = (a: DurableState, b: DurableState): string =>
      bestSurvivor(new Map(Object.entries({ a, b })))
    expect([best(worse, better), best(better, worse)]).toEqual(['b', 'a'])
  })
})
