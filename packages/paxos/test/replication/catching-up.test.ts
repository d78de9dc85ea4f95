// How a lagging replica catches up: fetching decided entries and snapshots from a peer (the donor), and state
// transfers that replace its state machine.
import type { DurableState, NodeId, SnapshotMeta } from '@quorate/core'
import { decode, membershipOf } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import type { PaxosMessage, Pull, Pulled } from '../../src/index.ts'
import { hardStateCodec } from '../../src/state/hard-state.ts'
import {
  abc,
  accept,
  accepted,
  entriesOf,
  hardState,
  promise,
  pulled,
  snapshotAt,
} from '../edges/edge-bench.ts'
import {
  Recorded,
  a1,
  answerOf,
  b1,
  bare,
  beat,
  c2,
  candidate,
  five,
  follower,
  leader,
  withLearner,
} from '../support/recorded.ts'

const pull = (more: Partial<Pull> = {}): Pull => {
  return { type: 'pull', config: 1, ballot: 0, first: 1, last: 0, ...more }
}

const offer = (snapshot: SnapshotMeta, others: NodeId[] = [], ballot = b1): PaxosMessage => {
  return { type: 'offer', config: 1, ballot, snapshot, others }
}

const refill = (index: number): PaxosMessage => ({ type: 'refill', config: 1, ballot: 0, index })

function compact(r: Recorded, index: number, compactTo = index): unknown {
  const snapshot = snapshotAt(index, r.status.epoch)
  return r.step({ type: 'snapshotTaken', snapshot, compactTo }).persist
}

/** A follower of four entries, three of which are applied. */
function donor(limits = {}): Recorded {
  const r = follower({ limits }, 4, 3)
  r.step({ type: 'applied', index: 3 })
  return r
}

describe('a replica that serves a lagging peer', () => {
  test.each<[string, Partial<Pull>, number[]]>([
    ['only decided entries if the request has no last index', { first: 3 }, [3]],
    ['only decided entries even if an undecided entry is requested', { first: 3, last: 4 }, [3]],
    [
      'undecided entries too if the request carries the promised ballot',
      { first: 3, ballot: b1 },
      [3, 4],
    ],
    ['only decided entries if the request carries another ballot', { first: 3, ballot: c2 }, [3]],
    [
      'only decided entries if the request belongs to another configuration',
      { first: 3, ballot: b1, config: 2 },
      [3],
    ],
    ['no entries beyond the last requested index', { first: 1, last: 1 }, [1]],
    ['only as many entries as fit into one message', { first: 1 }, [1, 2]],
    ['an empty response if the first requested entry is undecided', { first: 4 }, []],
  ])('sends %s', (_what, request, indexes) => {
    const r = donor({ messageBytesMax: 12 })
    r.from('c', pull(request))
    const entries = indexes.map((index) => ({ index }))
    // Only an answer with an undecided entry waits for the disk.
    const afterPersist = indexes.includes(4)
    const given = { to: 'c', ballot: b1, decided: 3, base: undefined, afterPersist, entries }
    expect(r.sent()).toMatchObject([{ ...given, prev: (request.first ?? 0) - 1 }])
  })

  test('reads entries from disk for at most 64 requests at a time', () => {
    const r = donor({ logWindowBytesMax: 1, messageBytesMax: 12 })
    const reads = Array.from({ length: 65 }, () => r.from('c', pull()).readEntries).flat()
    expect(reads).toHaveLength(64)
    expect(reads[0]).toMatchObject({ first: 1, last: 3, bytesMax: 12 })
    r.step({ type: 'entriesRead', id: reads[0]!.id, entries: entriesOf(1, b1, b1) })
    expect(r.sent()).toMatchObject([{ to: 'c', prev: 0, entries: entriesOf(1, b1, b1) }])
    expect(r.from('c', pull({ last: 2 })).readEntries).toMatchObject([{ first: 1, last: 2 }])
  })

  test('offers its snapshot if the requested entries are compacted', () => {
    const r = donor()
    compact(r, 3, 2)
    for (const message of [pull({ first: 3 }), pull({ first: 2 }), refill(2), refill(3)]) {
      r.from('c', message)
    }
    const offered = { type: 'offer', to: 'c', snapshot: snapshotAt(3, b1) }
    expect(r.sent()).toMatchObject([{ type: 'pulled' }, offered, offered])
    r.refill()
    for (const message of [pull(), refill(2)]) r.clear().from('c', message)
    expect(r.sent()).toEqual([])
  })

  test('in its role as the leader repeats its snapshot offer until the peer has caught up', () => {
    const r = leader({ members: five }, ['e'])
    r.commit([1, 1], ['b', 'c'])
    compact(r, 2)
    r.answering.set('d', { decided: 1 }).set('l', { decided: 0 })
    r.until(100)
    r.from('e', promise(a1))
    r.until(2_100)
    const offers = [100, 1_100, 2_100].map((at) => ({ at, others: ['b', 'c'] }))
    expect(r.sent('offer', 'e')).toMatchObject(offers)
    r.propose(1)
    r.from('e', accepted(a1, 1))
    expect(r.streamed('e')).toEqual([])
    r.from('e', accepted(a1, 2))
    expect(r.streamed('e')).toEqual([[3]])
  })

  test('in its role as the leader takes a snapshot when the peer requests a state transfer', () => {
    const r = leader()
    r.commit([1, 1])
    expect(r.from('c', refill(1))).toMatchObject({ takeSnapshot: true, persist: undefined })
    const more = r.from('c', refill(2))
    expect(more).toMatchObject({ takeSnapshot: false, persist: { append: [{ kind: 'noop' }] } })
    r.from('c', refill(2))
    expect(r.streamed('b')).toEqual([[1, 2], [3]])
    r.transfer('b')
    expect(r.from('c', refill(3)).persist).toBeUndefined()
    expect(donor().from('c', refill(1)).takeSnapshot).not.toBe(true)
  })
})

describe('a lagging replica', () => {
  const pulls = (r: Recorded): string[] =>
    r.sent('pull').map(({ to, first, last }) => `${to} ${first}-${last}`)

  test('fetches decided entries from up to four members at once', () => {
    const r = new Recorded({ members: five })
    r.from('c', answerOf(0, { decided: 11 }))
    r.from('c', pulled(b1, 0, 11, entriesOf(1, b1, b1)))
    expect(pulls(r)).toEqual(['c 1-0', 'c 3-4', 'b 5-6', 'd 7-8', 'e 9-10'])
    r.clear().from('b', pulled(c2, 4, 11, entriesOf(5, b1, b1)))
    expect([r.status.commitIndex, pulls(r)]).toEqual([2, []])
    r.from('c', pulled(b1, 2, 11, entriesOf(3, b1, b1)))
    expect(r.status).toMatchObject({ commitIndex: 6, epoch: c2 })
    expect(pulls(r)).toEqual(['c 11-11'])
  })

  test('fetches from another peer if the first peer lacks the entries', () => {
    const r = new Recorded({ members: five })
    r.from('c', answerOf(0, { decided: 5 }))
    r.from('c', pulled(b1, 0, 5, entriesOf(1, b1, b1)))
    r.from('c', pulled(b1, 2, 2, []))
    // What comes early is kept only as far as it is decided.
    r.from('b', pulled(b1, 4, 4, entriesOf(5, b1)))
    r.from('d', pulled(b1, 2, 5, entriesOf(3, b1, b1)))
    expect(r.status.commitIndex).toBe(4)
    r.from('e', pulled(b1, 4, 5, entriesOf(5, b1)))
    expect(pulls(r)).toEqual(['c 1-0', 'c 3-4', 'b 5-5', 'd 3-4', 'e 5-5'])
  })

  test('ignores entries, snapshots and memberships from a peer in an earlier configuration', () => {
    const r = follower()
    r.from('c', pulled(b1, 0, 1, entriesOf(1, b1), 0))
    r.from('c', pulled(b1, 0, 1, entriesOf(1, c2)))
    r.from('c', { ...(pulled(b1, 0, 0, []) as Pulled), base: membershipOf(five) })
    expect(r.from('c', { ...offer(snapshotAt(5, b1)), config: 0 }).fetchSnapshot).toBeUndefined()
    expect(r.status).toMatchObject({ lastIndex: 0, membership: membershipOf(abc) })
  })

  test('that has an empty disk and fails to fetch a snapshot asks the next sender of any message for entries', () => {
    const r = new Recorded({ joins: true })
    expect([r.core.wakeAt, r.tick().persist?.hardState]).toEqual([0, expect.any(Uint8Array)])
    const snapshot = snapshotAt(5, b1)
    r.step({ type: 'peerReachable', peer: 'c' })
    r.clear().from('c', offer(snapshot))
    r.step({ type: 'snapshotFetchFailed', snapshot: snapshotAt(4, b1) })
    r.from('b', answerOf(0))
    expect(pulls(r)).toEqual([])
    r.step({ type: 'snapshotFetchFailed', snapshot })
    r.from('b', answerOf(0))
    expect(pulls(r)).toEqual(['b 1-0'])
    // A hibernating group sends nothing by itself.
    r.now = r.core.wakeAt
    r.tick()
    expect(r.receivers('wake')).toEqual(['c'])
  })

  test('with an empty disk retries the same peer after a failed snapshot fetch if no other peer appears', () => {
    const r = new Recorded({ joins: true })
    const snapshot = snapshotAt(5, b1)
    r.step({ type: 'peerReachable', peer: 'c' })
    r.from('c', offer(snapshot))
    const dueAt = r.core.wakeAt
    r.now = dueAt - 1
    r.clear().step({ type: 'snapshotFetchFailed', snapshot })
    expect(r.core.wakeAt).toBeGreaterThan(dueAt)
    expect(pulls(r)).toEqual([])
    r.tick()
    expect(pulls(r)).toEqual(['c 1-0'])
  })

  test('does not postpone its campaign when a snapshot fetch fails', () => {
    const r = new Recorded()
    const snapshot = snapshotAt(5, b1)
    r.from('c', offer(snapshot))
    const dueAt = r.core.wakeAt
    r.now = dueAt - 1
    r.step({ type: 'snapshotFetchFailed', snapshot })
    expect(r.core.wakeAt).toBe(dueAt)
  })

  test.each([
    ['an empty disk', () => new Recorded({ joins: true })],
    ['a known membership', () => new Recorded()],
  ])('with %s prefers the snapshot of the leader to the snapshot of a follower', (_, start) => {
    const r = start()
    const fetched = (from: NodeId, index: number): SnapshotMeta | undefined =>
      r.from(from, offer(snapshotAt(index, b1))).fetchSnapshot?.snapshot
    expect(fetched('c', 5)).toEqual(snapshotAt(5, b1))
    r.from('b', beat({ decided: 9 }))
    expect(fetched('b', 4)).toEqual(snapshotAt(4, b1))
    // A later one would restart the transfer again and again.
    r.from('b', beat({ decided: 9 }))
    expect([fetched('b', 8), fetched('c', 8)]).toEqual([undefined, undefined])
  })

  test('with an empty disk requests entries only from the leader during a snapshot fetch', () => {
    const r = new Recorded({ joins: true })
    r.from('c', offer(snapshotAt(5, b1)))
    r.from('c', answerOf(0))
    r.from('d', beat({ ballot: a1 }))
    expect(pulls(r)).toEqual([])
    r.from('b', beat())
    expect(pulls(r)).toEqual(['b 1-0'])
  })

  test('asks another member if a peer does not respond for three heartbeat intervals', () => {
    const r = new Recorded()
    r.now = 100
    r.from('c', answerOf(0, { decided: 0 }))
    r.clear().from('c', answerOf(0, { decided: 1 }))
    for (r.now of [399, 400]) r.from('b', answerOf(0, { decided: 1 }))
    expect(r.sent('pull')).toMatchObject([
      { to: 'c', at: 0 },
      { to: 'b', at: 300 },
    ])
  })

  test('requests no entries from peers while it has a leader or is fetching a snapshot', () => {
    const r = follower()
    r.from('c', answerOf(0, { decided: 9 }))
    r.from('b', offer(snapshotAt(5, b1)))
    r.now = 1_000
    r.from('c', answerOf(0, { decided: 9 }))
    expect(pulls(r)).toEqual([])
  })

  test('takes only decided entries from a peer', () => {
    const r = follower({}, 3)
    r.from('c', pulled(b1, 0, 1, entriesOf(1, b1, b1)))
    expect(r.status).toMatchObject({ commitIndex: 1, lastIndex: 3 })
    r.from('c', pulled(c2, 1, 2, entriesOf(2, c2, c2)))
    expect(r.status).toMatchObject({ commitIndex: 2, lastIndex: 2 })
  })

  test('that knows no members learns the membership from the first reachable peer', () => {
    const r = new Recorded({ joins: true, paxos: { quorumReads: true } })
    r.read()
    r.step({ type: 'peerReachable', peer: 'c' })
    expect(r.sent('pull')).toMatchObject([{ to: 'c', config: 0, first: 1 }])
    expect(r.sent('inspect')).toEqual([])
    const base = membershipOf(abc)
    const { persist } = r.from('c', { ...(pulled(b1, 0, 0, []) as Pulled), base })
    expect(decode(hardStateCodec, persist?.hardState as Uint8Array).initial).toEqual(base)
    expect(r.status.membership).toEqual(base)
    // It may have lost a disk, so that its log shows nothing.
    r.from('c', { type: 'inspect', config: 1, ballot: 0, token: 1 })
    expect(r.sent('inspected')).toMatchObject([{ blank: true }])
  })
})

describe('a snapshot', () => {
  test('taken locally is recorded only if its index is applied and no newer snapshot exists', () => {
    const r = donor()
    expect(compact(r, 4)).toBeUndefined()
    expect(compact(r, 1, 0)).toMatchObject({ snapshot: { index: 1 }, compactTo: undefined })
    const wrong = snapshotAt(3, c2, 7)
    const { persist } = r.step({ type: 'snapshotTaken', snapshot: wrong, compactTo: 1 })
    const snapshot = { ...wrong, epoch: b1, membership: membershipOf(abc) }
    expect(persist).toMatchObject({ snapshot, compactTo: 1 })
    expect([compact(r, 2), r.status.firstIndex]).toEqual([undefined, 2])
    expect(compact(r, 3)).toMatchObject({ snapshot: { index: 3 } })
  })

  test.each([
    ['extends beyond', snapshotAt(3, b1), undefined, 4],
    ['contradicts', snapshotAt(3, c2), 2, 3],
    ['ends before', snapshotAt(9, c2), 2, 9],
  ])(
    'is installed in one write if the local log %s the snapshot',
    (_what, snapshot, truncateFrom, lastIndex) => {
      const r = follower({}, 4, 1)
      const { fetchSnapshot } = r.from('c', offer(snapshot, ['a', 'b'], c2))
      expect(fetchSnapshot).toEqual({ snapshot, from: ['c', 'b'] })
      expect(r.from('b', offer(snapshot)).fetchSnapshot).toBeUndefined()
      const { index, epoch, membership } = snapshot
      const { persist, install } = r.step({ type: 'snapshotFetched', snapshot })
      expect([persist, install]).toMatchObject([
        { snapshot, compactTo: index, truncateFrom },
        snapshot,
      ])
      const stored = decode(hardStateCodec, persist?.hardState as Uint8Array)
      expect(stored).toMatchObject({ promised: c2, decided: index })
      expect(r.status).toMatchObject({ firstIndex: index + 1, lastIndex, commitIndex: index })
      expect(r.core.appliedPosition()).toEqual({ index, epoch, membership })
      expect(r.events.map(([name]) => name)).toEqual(
        expect.arrayContaining(['fetch-snapshot', 'install-snapshot']),
      )
    },
  )

  test('is acknowledged to the leader after installation, or at once if the follower has the entries', () => {
    const r = follower({}, 2, 2)
    expect(r.from('b', offer(snapshotAt(2, b1))).fetchSnapshot).toBeUndefined()
    r.from('b', offer(snapshotAt(5, b1)))
    r.step({ type: 'snapshotFetched', snapshot: snapshotAt(5, b1) })
    expect(r.sent('accepted', 'b').map(({ index }) => index)).toEqual([2, 5])
  })

  test('is not installed if the log has caught up during the fetch', () => {
    const r = follower({}, 3)
    const snapshot = snapshotAt(3, b1)
    r.from('b', offer(snapshot))
    r.from('b', beat({ decided: 3 }))
    const nothing = { persist: undefined, install: undefined }
    expect(r.step({ type: 'snapshotFetched', snapshot })).toMatchObject(nothing)
    expect(leader().from('b', offer(snapshot)).fetchSnapshot).toBeUndefined()
    expect(r.from('b', offer(snapshotAt(5, c2))).fetchSnapshot).toBeUndefined()
  })

  test('that arrives at a new leader is installed only if it belongs to a later configuration', () => {
    const states = [1, 2].map((version) => {
      const r = follower()
      const snapshot = snapshotAt(5, b1, version)
      r.from('b', { ...offer(snapshot), config: version })
      r.campaign()
      r.sync()
      r.from('c', promise(r.status.epoch))
      r.step({ type: 'snapshotFetched', snapshot })
      return r.status
    })
    expect(states).toMatchObject([
      { role: 'leader', commitIndex: 0 },
      { role: 'follower', commitIndex: 5 },
    ])
  })

  test('that arrives while a proposer adopts a log replaces the first entries of that log', () => {
    const r = follower()
    const snapshot = snapshotAt(5, b1)
    r.from('b', offer(snapshot))
    r.campaign()
    r.sync()
    const { epoch } = r.status
    r.from('c', promise(epoch, { accepted: b1, length: 6, entries: entriesOf(1, b1) }))
    r.step({ type: 'snapshotFetched', snapshot })
    expect(r.sent('pull', 'c').map(({ first }) => first)).toEqual([2, 6])
    r.from('c', pulled(epoch, 5, 5, entriesOf(6, b1)))
    expect(r.status).toMatchObject({ role: 'leader', firstIndex: 6, lastIndex: 6 })
  })

  test('that is installed sets the membership of the replica', () => {
    const r = follower()
    const snapshot = { ...snapshotAt(5, b1), membership: membershipOf(withLearner, 3) }
    r.from('b', { ...offer(snapshot), config: 3 })
    r.step({ type: 'snapshotFetched', snapshot })
    expect(r.status.membership).toEqual(snapshot.membership)
  })

  test('that fails to download three times makes the replica request a newer snapshot', () => {
    const r = follower()
    const asked = [4, 4, 5, 5, 5].map((index) => {
      r.clear().from('c', offer(snapshotAt(index, b1)))
      r.step({ type: 'snapshotFetchFailed', snapshot: snapshotAt(index, b1) })
      return r.sent('refill')
    })
    expect(asked).toMatchObject([[], [], [], [], [{ to: 'b', index: 5 }]])
  })
})

describe('a state transfer', () => {
  test('requests a snapshot from the leader first, and then from each member in turn', () => {
    const r = donor()
    const call = r.refill()
    r.until(12_000)
    const asked = r.sent('refill').map(({ at, to, index }) => `${at} ${to} ${index}`)
    expect(asked.slice(2, 7)).toEqual(['600 b 3', '900 b 3', '1200 c 3', '1500 b 3', '1800 c 3'])
    expect(r.outcome(call)).toMatchObject({ at: 11_100, code: 'UNAVAILABLE' })
  })

  test('accepts only a snapshot beyond the applied index', () => {
    const r = donor()
    const call = r.refill()
    r.step({ type: 'applied', index: 3 })
    r.from('b', accept(b1, [4, b1], entriesOf(5, b1, b1), { decided: 5 }))
    r.sync()
    expect(r.from('b', offer(snapshotAt(3, b1))).fetchSnapshot).toBeUndefined()
    const snapshot = snapshotAt(4, b1)
    r.from('b', offer(snapshot))
    r.until(900)
    expect([r.times('refill'), r.delivered()]).toEqual([[0], []])
    expect(r.step({ type: 'snapshotFetched', snapshot }).install).toEqual(snapshot)
    r.step({ type: 'applied', index: 3 })
    expect(r.outcome(call)).toBeUndefined()
    r.step({ type: 'applied', index: 4 })
    expect([r.outcome(call), r.delivered()]).toMatchObject([{ done: true }, [5]])
    expect(r.status).toMatchObject({ epoch: b1, commitIndex: 5, lastIndex: 6 })
  })

  test.each([
    ['a quorum read', 'quorum'],
    ['a lease read', 'lease'],
    ['a bounded-staleness read', { maxStalenessMs: 9 }],
  ] as const)('makes %s wait until the old state has been replaced', (_what, mode) => {
    const r = follower({ paxos: { quorumReads: true } }, 4, 3)
    r.from('b', beat())
    r.from('b', beat({ decided: 3, echo: r.sent('heartbeatReply')[0]!.stamp }))
    r.refill()
    r.from('b', beat({ decided: 4 }))
    const read = r.read(mode)
    const head = { config: 1, ballot: b1 }
    for (const { token } of r.sent('read')) {
      r.from('b', { type: 'readReply', ...head, token, index: 3 })
    }
    for (const { to, token } of r.sent('inspect')) {
      r.from(to, { type: 'inspected', ...head, token, length: 3, blank: false })
    }
    expect(r.outcome(read)).toMatchObject({ index: 4 })
  })

  test('requests a newer snapshot after three failed fetches', () => {
    const r = donor()
    const call = r.refill()
    const snapshot = snapshotAt(7, b1)
    const fetched = [1, 2, 3].map(() => {
      const { fetchSnapshot } = r.from('b', offer(snapshot))
      r.now += 20_000
      r.from('b', beat())
      r.step({ type: 'snapshotFetchFailed', snapshot })
      r.tick()
      return [fetchSnapshot !== undefined, r.sent('refill').at(-1)?.index]
    })
    expect(fetched).toEqual([
      [true, 3],
      [true, 3],
      [true, 7],
    ])
    expect(r.outcome(call)).toBeUndefined()
  })

  test('does not alternate between snapshots offered by peers with different ballots', () => {
    const r = donor()
    r.refill()
    const fetched = [b1, c2, b1, c2].map((ballot, at) => {
      const from = ballot === b1 ? 'b' : 'c'
      return r.from(from, offer(snapshotAt(7 + at, b1), [], ballot)).fetchSnapshot?.snapshot.index
    })
    expect(fetched).toEqual([7, 8, undefined, undefined])
  })

  test('does not treat a peer that answers with a snapshot offer as unresponsive', () => {
    const r = donor()
    r.refill()
    for (let n = 0; n < 5; n++) {
      r.now += 300
      r.from('b', beat({ config: 2 }))
      r.from('b', { ...offer(snapshotAt(7, b1)), config: 2 })
    }
    expect(r.sent('pull')).toHaveLength(5)
  })

  test('discards the result of a disk read that began before the transfer', () => {
    const r = follower({ limits: { logWindowBytesMax: 1 } }, 2)
    const [read] = r.from('b', beat({ decided: 2 })).readEntries
    r.refill()
    r.step({ type: 'entriesRead', id: read!.id, entries: entriesOf(1, b1, b1) })
    expect(r.delivered()).toEqual([])
  })

  test('keeps the receiving replica from campaigning until the transfer has failed', () => {
    const r = candidate({ paxos: { hibernateAfterMs: 0 } })
    r.refill()
    r.sync()
    r.from('b', promise(a1))
    expect(r.status.role).toBe('follower')
    r.until(10_500)
    expect(r.times('ask')[0]).toBeGreaterThan(10_000)
  })
})

describe('a starting replica', () => {
  const epochs = [
    { from: 0, epoch: 0 },
    { from: 1, epoch: b1 },
  ]
  const stored = {
    hardState: hardState(b1, b1, 1),
    lastIndex: 3,
    epochs,
    tail: entriesOf(1, b1, b1, b1),
  }
  const snapshot = snapshotAt(2, b1)

  test.each<[string, Partial<DurableState>, number]>([
    ['a log without a hard state', { hardState: undefined }, 0],
    ['a decided index beyond the end of its log', { hardState: hardState(b1, b1, 4) }, 0],
    ['an applied index beyond the end of its log', {}, 4],
    ['an applied index below the index of its snapshot', { snapshot }, 1],
    [
      'a log that starts after index 1 without a snapshot',
      { firstIndex: 2, epochs: epochs.slice(1), tail: [] },
      0,
    ],
  ])('refuses %s', (_what, more, appliedIndex) => {
    expect(() => new Recorded({ recovered: { ...stored, ...more }, appliedIndex })).toThrow(
      expect.objectContaining({ code: 'STORAGE_CORRUPT' }),
    )
  })

  test.each([
    ['its stored decided index if it has applied nothing', 0, 1, [1]],
    ['its applied index if that exceeds its stored decided index', 3, 3, []],
  ])('treats entries as decided up to %s', (_what, appliedIndex, commitIndex, delivered) => {
    const r = new Recorded({ recovered: stored, appliedIndex })
    r.tick()
    expect(r.status).toMatchObject({ epoch: b1, commitIndex, appliedIndex, lastIndex: 3 })
    expect(r.delivered()).toEqual(delivered)
  })

  test('prefers its stored membership to the configured members', () => {
    const r = new Recorded({ recovered: { ...stored, snapshot }, appliedIndex: 2, members: five })
    r.from('c', refill(1))
    expect(r.sent('offer')).toMatchObject([{ snapshot }])
    expect(new Recorded({ recovered: stored, members: five }).status.membership.voters).toEqual(
      abc.voters,
    )
    for (let n = 0; n < 2; n++) r.from('b', bare('takeOver', b1))
    expect(r.sent('prepare', 'c')).toMatchObject([{ accepted: b1, length: 3, decided: 2 }])
  })
})
