// Reads at the level `session` in a simulated store, under faults, moves, splits and merges.
// SIM_KV_SEEDS and SIM_KV_FIRST_SEED choose more, or other, runs.
import { describe, expect, test } from 'vitest'
import { sampled, sampledCases } from '../sample.ts'
import { runSchedule } from './run.ts'
import { draw, report } from './sweep.ts'

const first = Number(process.env.SIM_KV_FIRST_SEED ?? 1)
const count = Number(process.env.SIM_KV_SEEDS ?? sampled(4))

describe.each(['raft', 'paxos'] as const)('over %s', (name) => {
  // CI runs each algorithm with one layout.
  const layouts = ['slots', 'ranges'] as const
  test.each(sampledCases(name === 'raft' ? layouts : layouts.toReversed()))(
    'no session of a store of %s goes back',
    { timeout: 3_600_000 },
    async (layout) => {
      let judged = 0
      for (let seed = first; seed < first + count; seed++) {
        const result = await runSchedule({ ...draw(name, layout, seed), sessions: 2 })
        expect(report(name, result, 'sessions')).toBe('')
        judged += result.happened['session reads'] ?? 0
      }
      expect(judged).toBeGreaterThan(0)
    },
  )
})
