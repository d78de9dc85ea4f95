// Quint checks the invariants on new traces, which are then replayed. SPEC_SEED, SPEC_TRACES and SPEC_STEPS select them.
import { expect, test } from 'vitest'
import { simulate } from '../src/quint.ts'
import { specifications } from '../src/specifications.ts'

const seed = Number(process.env.SPEC_SEED ?? 4)
const traces = Number(process.env.SPEC_TRACES ?? 1)
const steps = Number(process.env.SPEC_STEPS ?? 100)

const sample = process.env.SIM_SAMPLE === '1' ? specifications.slice(0, 1) : specifications

test.each(sample)('$algorithm follows new traces', ({ algorithm, invariants, replay }) => {
  const simulated = simulate({ algorithm, invariants, seed, traces, steps })
  // A simulation ends early if it chooses an event that is not enabled.
  for (const trace of simulated) expect(trace.steps).toHaveLength(steps + 1)
  expect(replay(simulated).size).toBeGreaterThan(0)
})
