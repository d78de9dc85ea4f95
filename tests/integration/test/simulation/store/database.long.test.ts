// The store with most hosts' keys in a database and its log on simulated files, under every fault, while shards
// move, split and merge. Replicas on disk and in memory are compared all the time.
// SIM_KV_SEEDS and SIM_KV_FIRST_SEED choose more schedules, or other ones.
import { expectCoverage } from '@quorate/test-support/sim/coverage'
import { describe, expect, it } from 'vitest'
import { storages } from '../hosts/storage.ts'
import { sampledCases } from '../sample.ts'
import { runSchedule } from './run.ts'
import { draw, kvSweep, report } from './sweep.ts'

const SCHEDULES = 6

describe.each(['raft', 'paxos'] as const)('the store over %s in databases', (name) => {
  // CI runs each algorithm with one layout.
  const layouts = ['slots', 'ranges'] as const
  it.each(sampledCases(name === 'raft' ? layouts : layouts.toReversed()))(
    'keeps its promises with %s',
    { timeout: 3_600_000 },
    async (layout) => {
      const result = await kvSweep(name, layout, SCHEDULES, storages.fs, true)
      for (const failure of result.failures) console.error(failure)
      expect(result.failures).toEqual([])
      expectCoverage(() => {
        expect(result.decided).toBeGreaterThanOrEqual(result.schedules * 0.8)
        if (result.schedules < SCHEDULES) return
        for (const kind of ['crash', 'moved']) expect(result.happened).toHaveProperty([kind])
      })
    },
  )
})

it('survives seed 273680614, which found: a joining host whose disk has failed is never restarted', async () => {
  const result = await runSchedule(draw('raft', 'ranges', 273_680_614), storages.fs, true)
  expect(report('raft', result, 'database')).toBe('')
})
