// Reads of the log and results of the state machine that take as long as a sync, under every fault.
// SIM_SEEDS and SIM_FIRST_SEED choose more, or other, runs; a failure prints how to repeat it.
import { expect, test } from 'vitest'
import { simulate } from '@quorate/sim'
import { settingsOf, sweepOf } from './sweep.ts'

test.each(['raft', 'paxos'] as const)(
  '%s survives every fault with late results',
  { timeout: 3_600_000 },
  async (name) => {
    const replay = `late-results.long.test.ts -t ${name}`
    const result = await sweepOf(name, { lateResults: true }, undefined, replay)
    expect(result.failures).toEqual([])
    expect(result.committed).toBeGreaterThan(0)
  },
)

test('late results change a run', async () => {
  const run = async (lateResults: boolean): Promise<string> =>
    (await simulate({ ...settingsOf('raft'), seed: 1, lateResults })).traceHash
  expect(await run(true)).not.toBe(await run(false))
})
