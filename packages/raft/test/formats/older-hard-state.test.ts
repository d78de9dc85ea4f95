// A repair of the storage may join a snapshot or entries to a hard state of an earlier term.
import type { DurableState, MembershipTarget } from '@quorate/core'
import { membershipOf } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import { planQuorumLoss } from '../../src/quorum-loss.ts'
import type { HardState } from '../../src/state/hard-state.ts'
import { abc, Driven, stored, vote } from '../support/driven.ts'
import { snapshotAt } from '../edges/edge-bench.ts'

/** A log that is only a snapshot up to entry 9 of term 3, beside a hard state. */
function repaired(members: MembershipTarget, hard: Partial<HardState>): DurableState {
  const membership = membershipOf(members)
  return {
    ...stored([], { initial: membership, ...hard }),
    snapshot: { ...snapshotAt(9, 3), membership },
    firstIndex: 10,
    lastIndex: 9,
    epochs: [{ from: 9, epoch: 3 }],
  }
}

const start = (recovered: DurableState): Driven => new Driven({ recovered, appliedIndex: 9 })

test("a replica whose snapshot is newer than its hard state grants no vote in the snapshot's term", () => {
  const a = start(repaired(abc, { term: 1 }))
  a.now = 1_000
  for (const term of [3, 5]) a.from('c', vote({ term, lastIndex: 9, lastTerm: 3 }))
  expect(a.take('voteReply').map(({ granted }) => granted)).toEqual([false, true])
})

test('a replica whose entries are newer than its hard state starts in a higher term than those entries', () => {
  const a = new Driven({ recovered: stored([1, 3], { term: 1 }) })
  a.step({ type: 'tick' })
  expect(a.status.epoch).toBe(4)
})

describe('in a group of two where the other voter has lost its disk, a voter', () => {
  const ab = { voters: ['a', 'b'] }

  /** Whether it is elected by a peer that answers each request only with its loss. */
  function leadsAlone(recovered: DurableState): boolean {
    const a = start(recovered)
    a.runTo(a.core.wakeAt)
    const unknown = { round: 0, stamp: 0, priority: 0, hibernating: false, starved: [] }
    for (let stage = 0; stage < 2; stage++) {
      a.from('b', { type: 'heartbeatReply', ...unknown, term: a.status.epoch, blank: 7 })
      a.sync()
    }
    return a.status.role === 'leader'
  }

  test('is elected only if its stored vote proves it was the last leader', () => {
    expect(leadsAlone(repaired(ab, { term: 3, vote: 'a' }))).toBe(true)
    expect(leadsAlone(repaired(ab, { term: 3, vote: 'b' }))).toBe(false)
    expect(leadsAlone(repaired(ab, { term: 4, vote: 'a' }))).toBe(false)
    // The other one may have led the term of the snapshot.
    expect(leadsAlone(repaired(ab, { term: 1, vote: 'a' }))).toBe(false)
    expect(leadsAlone(repaired(ab, { term: 1, vote: 'b' }))).toBe(false)
  })

  test('with an outdated hard state is not elected, even after a second restart', () => {
    // The snapshot ends this record of lost entries.
    const recovered = repaired(ab, { term: 1, vote: 'b', lostIndex: 2, lostTerm: 1 })
    const { persist } = start(recovered).step({ type: 'tick' })
    const hardState = persist?.hardState ?? recovered.hardState
    expect(leadsAlone({ ...recovered, hardState })).toBe(false)
  })
})

test('a forced recovery continues in a later term than the snapshot and all entries', () => {
  for (const state of [repaired(abc, { term: 1 }), stored([1, 3], { term: 1 })]) {
    expect(planQuorumLoss('a', state).batch.append).toMatchObject([{ epoch: 4 }])
  }
})
