// The cores promise and commit what the recorded traces of their specifications do.
import { describe, expect, test } from 'vitest'
import { record, recorded } from '../src/recording.ts'
import { specifications } from '../src/specifications.ts'

/** Each seed has a file with this many traces. */
const RECORDINGS = { raft: { seeds: [1], traces: 40 }, paxos: { seeds: [1, 2], traces: 10 } }

/** Branches of the cores that the traces must reach. */
const REACHED = {
  raft: [
    'amnesiac/readmitted',
    'amnesiac/forgotten',
    'append/conflict',
    'commit/earlier-term',
    'election/answer-passed-on',
    'election/needs-no-vote',
    'membership/leave-joint',
    'membership/leader-removed',
    'membership/restated',
    'refill/done',
    'snapshot/keeps-suffix',
  ],
  paxos: [
    'accept/private-entries',
    'accept/prepare-lost',
    'briefing/done',
    'learn/contrary',
    'next-configuration/removed',
    'reconfigure/for-an-amnesiac-voter',
    'refill/done',
    'snapshot/keeps-suffix',
  ],
}

describe.each(specifications)('$algorithm', ({ algorithm, invariants, replay }) => {
  const { seeds, traces } = RECORDINGS[algorithm]
  const settings = { algorithm, invariants, traces, steps: 400 }
  const fileOf = (seed: number): URL =>
    new URL(`testdata/${algorithm}-${seed}.json.br`, import.meta.url)

  test.each(seeds)('has current traces of seed %i', (seed) => {
    if (process.env.QUORATE_REWRITE === '1') record(fileOf(seed), { ...settings, seed })
    expect(recorded(fileOf(seed), { ...settings, seed })).toHaveLength(traces)
  })

  test('does what its specification does', () => {
    const marks = replay(seeds.flatMap((seed) => recorded(fileOf(seed), { ...settings, seed })))
    expect(REACHED[algorithm].filter((mark) => !marks.has(`${algorithm}/${mark}`))).toEqual([])
  })

  test('refuses the traces of another simulation', () => {
    expect(() => recorded(fileOf(1), { ...settings, seed: 2 })).toThrow('out of date')
  })
})
