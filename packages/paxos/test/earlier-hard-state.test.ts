// A salvage that finds neither copy of the latest hard states keeps an earlier one, with entries of larger ballots.
import type { DurableState, NodeId } from '@quorate/core'
import {
  createRandom,
  defaultLimits,
  encode,
  encodeUtf8,
  membershipOf,
  noTracer,
} from '@quorate/core'
import { expect, test } from 'vitest'
import { paxos } from '../src/index.ts'
import { hardStateCodec } from '../src/state/hard-state.ts'
import { ballotOf } from '../src/wire/ballot.ts'

const EARLIER = ballotOf({ round: 1, priority: 1, rank: 0 })
const LATER = ballotOf({ round: 3, priority: 1, rank: 0 })

function salvaged(voters: readonly NodeId[], kept: Partial<DurableState> = {}) {
  const hardState = encode(hardStateCodec, {
    promised: EARLIER,
    accepted: EARLIER,
    decided: 0,
    amnesiacUpTo: 0,
    floor: undefined,
    relearn: undefined,
    initial: membershipOf({ voters }),
  })
  return paxos().create({
    id: 'a',
    group: 'g',
    bootstrap: undefined,
    recovered: {
      hardState,
      snapshot: undefined,
      firstIndex: 1,
      lastIndex: 1,
      epochs: [
        { from: 0, epoch: 0 },
        { from: 1, epoch: LATER },
      ],
      tail: [{ index: 1, epoch: LATER, kind: 'command', payload: encodeUtf8('kept') }],
      membershipEntries: [],
      faulty: [],
      ...kept,
    },
    appliedIndex: kept.snapshot?.index ?? 0,
    now: 0,
    random: createRandom(1),
    limits: defaultLimits,
    tracer: noTracer,
  })
}

test('the only voter leads with entries of a larger ballot than its hard state has', () => {
  const core = salvaged(['a'])
  core.step({ type: 'tick' }, 0)
  for (const seq of [1, 2]) core.step({ type: 'persisted', seq }, 0)
  expect(core.status()).toMatchObject({ role: 'leader', commitIndex: 1 })
  expect(core.status().epoch).toBeGreaterThan(LATER)
})

test('one of several voters promises the ballot of a later snapshot, whose entries are decided', () => {
  const voters = ['a', 'b', 'c']
  const membership = membershipOf({ voters })
  const snapshot = { id: 's', index: 1, epoch: LATER, membership, sizeBytes: 0, checksum: 0 }
  const epochs = [{ from: 1, epoch: LATER }]
  const core = salvaged(voters, { snapshot, firstIndex: 2, epochs, tail: [] })
  core.step({ type: 'tick' }, 0)
  expect(core.status().epoch).toBe(LATER)
})

test('one of several voters stops, since it would report too small an accepted ballot', () => {
  const core = salvaged(['a', 'b', 'c'])
  expect(() => core.step({ type: 'tick' }, 0)).toThrow('no entry is of a larger ballot')
})
