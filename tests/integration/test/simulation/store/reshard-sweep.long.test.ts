// Reshards of the keys as one more fault of the sweeps for keys, transactions and locks. SIM_KV_SEEDS and SIM_KV_FIRST_SEED
// choose more schedules, or other ones.
import { expectCoverage } from '@quorate/test-support/sim/coverage'
import { describe, expect, it } from 'vitest'
import { storages } from '../hosts/storage.ts'
import { sampled, sampledCases } from '../sample.ts'
import { runSchedule } from '../transactions/run.ts'
import { drawResharded } from '../transactions/schedule.ts'
import { runLocks } from './locks.ts'
import { kvSweep } from './sweep.ts'

const LONG = { timeout: 3_600_000 }

function seeds(usual: number): number[] {
  const first = Number(process.env.SIM_KV_FIRST_SEED ?? 1)
  const length = Number(process.env.SIM_KV_SEEDS ?? sampled(usual))
  return Array.from({ length }, (_, at) => first + at)
}

describe.each(sampledCases(['raft', 'paxos'] as const))('a resharded store over %s', (name) => {
  it.each([
    ['in memory', 12, undefined],
    ['on disk', 12, storages.fs],
  ] as const)(
    '%s stays linearizable, and its watches miss nothing',
    LONG,
    async (_, usual, storage) => {
      const result = await kvSweep(name, 'reshards', usual, storage, storage !== undefined)
      expect(result.failures.join('\n\n')).toBe('')
      expectCoverage(() => {
        expect(result.decided).toBeGreaterThanOrEqual(Math.floor(result.schedules * 0.8))
        if (result.schedules < usual) return
        expect(result.happened['reshard steps']).toBeGreaterThan(result.schedules)
        for (const kind of [
          'crash',
          'partition',
          'join',
          'consensus',
          'moved',
          'watched to the end',
        ])
          expect(result.happened).toHaveProperty([kind])
      })
    },
  )

  it('keeps transactions serializable, and backups and restores whole', LONG, async () => {
    const totals = { schedules: 0, resharded: 0, swaps: 0, backups: 0, restores: 0 }
    for (const seed of seeds(12)) {
      const { problems, counts } = await runSchedule(drawResharded(name, seed))
      expect(problems, `SIM_KV_FIRST_SEED=${seed}`).toEqual([])
      totals.schedules++
      totals.resharded += Math.sign(counts['reshards'] ?? 0)
      totals.swaps += counts['swaps'] ?? 0
      totals.backups += counts['backups contain whole transactions'] ?? 0
      totals.restores += counts['a restore writes every key, above its versions'] ?? 0
    }
    console.log(`resharded transactions over ${name}: ${JSON.stringify(totals)}`)
    expectCoverage(() => {
      expect(totals.resharded).toBeGreaterThanOrEqual(Math.floor(totals.schedules / 2))
    })
    expect(totals.restores).toBe(totals.schedules)
  })

  it('gives a lock one holder, with rising fencing tokens', LONG, async () => {
    for (const seed of seeds(2)) {
      const { wrong, acquired } = await runLocks(name, seed, true)
      expect(wrong, `SIM_KV_FIRST_SEED=${seed}`).toBeUndefined()
      expect(acquired).toBeGreaterThan(0)
    }
  })
})
