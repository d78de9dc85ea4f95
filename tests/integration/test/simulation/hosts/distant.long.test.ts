// Hosts that are far apart, under every fault: round trips and slow lines stay during the recovery, and so do writes.
// SIM_SEEDS and SIM_FIRST_SEED choose more, or other, runs, SIM_KV_SEEDS and SIM_KV_FIRST_SEED those of the store.
import { describe, expect, test } from 'vitest'
import { kvSweep } from '../store/sweep.ts'
import { distantOf, sweepOf } from './sweep.ts'

describe.each(['raft', 'paxos'] as const)('between regions', { timeout: 3_600_000 }, (name) => {
  test(`groups of ${name} survive every fault`, async () => {
    const seeds = Number(process.env.SIM_SEEDS ?? 2)
    const replay = `distant.long.test.ts -t "groups of ${name}"`
    const result = await sweepOf(name, distantOf(name), seeds, replay)
    expect(result.failures).toEqual([])
    expect(result.committed).toBeGreaterThan(0)
  })

  // Only on request: one schedule takes seconds.
  test.skipIf(process.env.SIM_KV_SEEDS === undefined)(
    `the store over ${name} keeps its promises`,
    async () => {
      const result = await kvSweep(name, 'slots', 1, undefined, false, { isDistant: true })
      expect(result.failures).toEqual([])
    },
  )
})
