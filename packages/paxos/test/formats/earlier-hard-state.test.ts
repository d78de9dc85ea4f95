// Starting from a salvaged disk that has lost its latest hard state, so that log entries have larger ballots
// than the hard state.
import type { DurableState, Entry, NodeId } from '@quorate/core'
import {
  createRandom,
  defaultLimits,
  encode,
  encodeUtf8,
  membershipCodec,
  membershipOf,
  noTracer,
} from '@quorate/core'
import { expect, test } from 'vitest'
import { paxos } from '../../src/index.ts'
import { hardStateCodec } from '../../src/state/hard-state.ts'
import { ballotOf } from '../../src/wire/ballot.ts'

const EARLIER = ballotOf({ round: 1, priority: 1, rank: 0 })
const LATER = ballotOf({ round: 3, priority: 1, rank: 0 })

function salvaged(voters: readonly NodeId[], kept: Partial<DurableState> = {}) {
  const hardState = encode(hardStateCodec, {
    promised: EARLIER,
    accepted: EARLIER,
    decided: 0,
    lostStateUpTo: 0,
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

/** A log that begins with a stop-sign, which the hard state does not have as decided. */
function afterStopSign(voters: readonly NodeId[], last: Pick<Entry, 'kind' | 'payload'>) {
  const tail: Entry[] = [
    { index: 1, epoch: EARLIER, ...stopSign(voters, 2) },
    { index: 2, epoch: LATER, ...last },
  ]
  const epochs = [
    { from: 0, epoch: 0 },
    ...tail.map(({ index, epoch }) => ({ from: index, epoch })),
  ]
  const membershipEntries = tail.filter(({ kind }) => kind === 'membership')
  return { lastIndex: 2, epochs, tail, membershipEntries }
}

function stopSign(voters: readonly NodeId[], version: number): Pick<Entry, 'kind' | 'payload'> {
  return { kind: 'membership', payload: encode(membershipCodec, membershipOf({ voters }, version)) }
}

test('the only voter leads even if its entries have a larger ballot than its hard state', () => {
  const core = salvaged(['a'])
  core.step({ type: 'tick' }, 0)
  for (const seq of [1, 2]) core.step({ type: 'persisted', seq }, 0)
  expect(core.status()).toMatchObject({ role: 'leader', commitIndex: 1 })
  expect(core.status().epoch).toBeGreaterThan(LATER)
})

test('a voter whose snapshot is newer than its hard state promises the ballot of that snapshot', () => {
  const voters = ['a', 'b', 'c']
  const membership = membershipOf({ voters })
  const snapshot = { id: 's', index: 1, epoch: LATER, membership, sizeBytes: 0, checksum: 0 }
  const epochs = [{ from: 1, epoch: LATER }]
  const core = salvaged(voters, { snapshot, firstIndex: 2, epochs, tail: [] })
  core.step({ type: 'tick' }, 0)
  expect(core.status().epoch).toBe(LATER)
})

test('a voter with peers throws if its entries have a larger ballot than its hard state', () => {
  const core = salvaged(['a', 'b', 'c'])
  expect(() => core.step({ type: 'tick' }, 0)).toThrow('no entry is of a larger ballot')
})

test.each([
  ['remains the only voter', ['a']],
  ['becomes the only voter', ['a', 'b', 'c']],
])('a voter decides its salvaged entries if it %s in a change of members', (_what, before) => {
  const command = { kind: 'command', payload: encodeUtf8('kept') } as const
  const core = salvaged(before, afterStopSign(['a'], command))
  core.step({ type: 'tick' }, 0)
  for (const seq of [1, 2]) core.step({ type: 'persisted', seq }, 0)
  expect(core.status()).toMatchObject({
    role: 'leader',
    commitIndex: 2,
    membership: { version: 2 },
  })
})

test('if a salvaged log shows that a one-voter group has grown, the first voter throws instead of deciding alone', () => {
  const core = salvaged(['a'], afterStopSign(['a', 'b', 'c'], stopSign(['a', 'b'], 3)))
  expect(() => core.step({ type: 'tick' }, 0)).toThrow('no entry is of a larger ballot')
})
