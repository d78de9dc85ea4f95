// Messages that no correct member sends, but that memory corruption or another version might produce. A core ignores
// them and does not throw.
import type { Entry } from '@quorate/core'
import { expect } from 'vitest'
import { ROUND_MAX, ballotOf } from '../../src/wire/ballot.ts'
import type { PaxosMessage } from '../../src/wire/messages.ts'
import {
  Bench,
  abc,
  accept,
  answer,
  ballot,
  entriesOf,
  promise,
  pulled,
  snapshotAt,
  stopSign,
} from './edge-bench.ts'
import type { Scenario, ScenarioContext } from '../scenarios/scenarios.ts'

const b1 = ballot(1, 'b')
const c2 = ballot(2, 'c')
const b3 = ballot(3, 'b')

function prepare(of: number): PaxosMessage {
  const standing = { accepted: 0, length: 0, decided: 0, transfer: false }
  return { type: 'prepare', config: 1, ballot: of, ...standing }
}

/** A replica that follows c, which has decided one entry. */
function followerOfC(
  { tracer }: ScenarioContext,
  entries: readonly Entry[] = entriesOf(1, c2),
): Bench {
  const bench = new Bench(tracer)
  const decided = entries.length
  for (let n = 0; n < 2; n++) {
    bench.from('c', accept(c2, [0, 0], entries, { decided }))
    bench.persisted()
  }
  expect(bench.core.status()).toMatchObject({ lastIndex: decided, commitIndex: decided })
  return bench
}

export const nonsenseEdges: Readonly<Record<string, Scenario>> = {
  'a replica can still campaign after it receives a ballot with the maximum round number'({
    tracer,
  }) {
    const last = ballotOf({ round: ROUND_MAX, priority: 1, rank: 1 })
    const bench = new Bench(tracer)
    bench.tick()
    bench.from('b', { ...answer(1), ballot: last })
    bench.from('b', prepare(last))
    bench.from('b', pulled(last, 0, 1, entriesOf(1, b1)))
    bench.from('c', answer(1))
    bench.tick()
    expect(bench.core.status()).toMatchObject({ role: 'candidate', lastIndex: 0 })
  },

  'a replica remains a follower if no ballot above its promised ballot is available'({ tracer }) {
    const bench = new Bench(tracer)
    const largest = ballotOf({ round: ROUND_MAX - 1, priority: 1, rank: 1 })
    bench.from('b', prepare(largest))
    bench.persisted()
    for (let n = 1; n <= 10; n++) {
      bench.tick()
      bench.from('c', answer(n))
    }
    expect(bench.core.status()).toMatchObject({ role: 'follower', epoch: largest })
    expect(bench.core.wakeAt).toBeGreaterThan(bench.now)
  },

  "an acceptor rejects a new leader's entries with a smaller ballot than the last decided entry"(
    context,
  ) {
    const bench = followerOfC(context)
    bench.from('b', prepare(b3))
    bench.persisted()
    for (let n = 0; n < 2; n++) bench.from('b', accept(b3, [1, b1], entriesOf(2, b1)))
    expect(bench.core.status()).toMatchObject({ lastIndex: 1, commitIndex: 1, epoch: b3 })
  },

  "an acceptor rejects the current leader's entries with a smaller ballot than the preceding entry"(
    context,
  ) {
    const bench = followerOfC(context)
    bench.from('c', accept(c2, [1, c2], entriesOf(2, b1)))
    expect(bench.core.status()).toMatchObject({ lastIndex: 1, leader: 'c' })
  },

  'a replica rejects a stop-sign or snapshot whose membership is older than its own'(context) {
    const bench = followerOfC(context, [stopSign(1, c2, abc, 2)])
    expect(bench.core.status().membership.version).toBe(2)
    const old = pulled(c2, 1, 2, [stopSign(2, c2, abc, 1)], 2)
    bench.from('b', old)
    const snapshot = snapshotAt(3, c2, 1)
    const offer = { type: 'offer', config: 2, ballot: c2, others: [] } as const
    expect(bench.from('b', { ...offer, snapshot }).fetchSnapshot).toBeUndefined()
    // Nor a snapshot of a larger ballot than its donor has promised.
    const early = { ...offer, snapshot: snapshotAt(3, b3, 2) }
    expect(bench.from('b', early).fetchSnapshot).toBeUndefined()
    expect(bench.core.status()).toMatchObject({ lastIndex: 1, membership: { version: 2 } })
  },

  'a proposer does not become leader if the promises that it receives contradict each other'({
    tracer,
  }) {
    const standings: Partial<Extract<PaxosMessage, { type: 'promise' }>>[][] = [
      // b says that more is decided than c shows, whose log is of a larger ballot.
      [
        { accepted: b1, length: 3, decided: 3, entries: entriesOf(1, b1, b1, b1) },
        { accepted: c2, length: 1, entries: entriesOf(1, c2) },
      ],
      // b has more decided than it has.
      [{ accepted: 0, length: 0, decided: 3 }],
    ]
    for (const [first, second] of standings) {
      const bench = new Bench(tracer, { paxos: { quorums: { prepare: 3, accept: 1 } } })
      bench.tick()
      for (const from of ['b', 'c']) bench.from(from, { ...answer(1), ballot: c2 })
      bench.persisted()
      const { epoch } = bench.core.status()
      bench.from('b', promise(epoch, first))
      bench.from('c', promise(epoch, second))
      expect(bench.core.status().role).not.toBe('leader')
    }
  },
}
