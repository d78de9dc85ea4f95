// Replays worked examples from the comments in src/, with the same terms, indexes and times.
import type { Effects } from '@quorate/core'
import { noTracer } from '@quorate/core'
import { expect, test } from 'vitest'
import type { RaftMessage } from '../../src/index.ts'
import { append, Bench, entriesOf, snapshotAt, voted } from '../edges/edge-bench.ts'

type Step = Effects<RaftMessage>

/** A follower whose durable entries have these terms, and whose leader has timed out. */
function withLog(term: number, terms: readonly number[]): Bench {
  const bench = new Bench(noTracer, { preVote: false })
  bench.from('b', append(term, [0, 0], entriesOf(1, ...terms)))
  bench.persisted()
  bench.now = bench.core.wakeAt
  return bench
}

/** Wins the next term with b's vote, and returns the new leader's first effects. */
function win(bench: Bench): Step {
  bench.step({ type: 'tick' })
  bench.persisted()
  const effects = bench.from('b', { ...voted('b', true), term: bench.core.status().epoch })
  bench.persisted()
  return effects
}

/** The first message for b. Each bench calls its counterpart b. */
function sent({ send, sendAfterPersist }: Step): RaftMessage {
  const first = [...send, ...sendAfterPersist].find(({ to }) => to === 'b')
  if (first === undefined) throw new Error('no message was sent to b')
  return first.message
}

function acknowledgement(term: number, index: number): RaftMessage {
  return { type: 'appendReply', term, id: 1, ok: true, index, hint: 0, hintTerm: 0, blank: 0 }
}

test('the election restriction prefers a higher last term to a longer log', () => {
  const flags = { pre: false, transfer: false, relay: false }
  const request = { type: 'vote', term: 3, candidate: 'b', ...flags } as const
  const longer = withLog(2, [1, 1, 2]).from('b', { ...request, lastIndex: 4, lastTerm: 1 })
  const later = withLog(2, [1, 1, 1, 1]).from('b', { ...request, lastIndex: 3, lastTerm: 2 })
  expect([sent(longer), sent(later)]).toMatchObject([{ granted: false }, { granted: true }])
})

test("a leader skips whole terms to find where a follower's log diverges", () => {
  const leader = withLog(4, [1, 1, 3, 3, 3, 3])
  const follower = withLog(4, [1, 1, 2, 4, 4, 4])
  const first = sent(win(leader))
  expect(first).toMatchObject({ term: 5, prevIndex: 6, prevTerm: 3 })
  const rejection = sent(follower.from('b', first))
  expect(rejection).toMatchObject({ ok: false, hint: 3, hintTerm: 2 })
  const second = sent(leader.from('b', rejection))
  expect(second).toMatchObject({ prevIndex: 2, prevTerm: 1 })
  expect(sent(follower.from('b', second))).toMatchObject({ ok: true, index: 7 })
})

test('an entry of an earlier term commits only with an entry of the current term', () => {
  const leader = withLog(3, [1, 2])
  win(leader)
  leader.from('b', acknowledgement(4, 2))
  expect(leader.core.status().commitIndex).toBe(0)
  leader.from('b', acknowledgement(4, 3))
  expect(leader.core.status().commitIndex).toBe(3)
})

test('a leader lease lasts 900 ms from when the heartbeats were sent', () => {
  const leader = withLog(1, [1])
  win(leader)
  leader.from('b', acknowledgement(2, 2))
  leader.now = 5_000
  const heartbeat = sent(leader.step({ type: 'read', id: 1, mode: 'quorum' }))
  leader.now = 5_300
  leader.from('b', sent(withLog(2, [1, 2]).from('b', heartbeat)))
  leader.now = 5_899
  expect(leader.step({ type: 'read', id: 2, mode: 'lease' }).reads).toHaveLength(1)
  leader.now = 5_900
  expect(leader.step({ type: 'read', id: 3, mode: 'lease' }).reads).toHaveLength(0)
})

test.each([
  [
    'replaces a log that ends before the offered snapshot',
    { length: 40, term: 2, fetches: true, lastIndex: 100 },
  ],
  [
    'replaces a longer log that conflicts with the offered snapshot',
    { length: 105, term: 2, fetches: true, lastIndex: 100 },
  ],
  [
    'keeps a longer log that matches the offered snapshot',
    { length: 105, term: 3, fetches: false, lastIndex: 105 },
  ],
])('a follower %s', (_name, { length, term, fetches, lastIndex }) => {
  const terms = Array.from({ length }, () => term)
  const follower = withLog(3, terms)
  const snapshot = snapshotAt(100, 3)
  const offer = { type: 'snapshotOffer', term: 3, id: 2, snapshot, others: [] } as const
  expect(follower.from('b', offer).fetchSnapshot !== undefined).toBe(fetches)
  if (fetches) follower.step({ type: 'snapshotFetched', snapshot })
  expect(follower.core.status()).toMatchObject({ commitIndex: 100, lastIndex })
})
