// Whole hosts under true and false refusals, with lease and bounded-staleness reads. `REFUSAL_SEEDS` sets the number
// of schedules for each algorithm, and `SOAK_SEED` the first seed.
import { createRandom } from '@quorate/core'
import type { ReadMode } from '@quorate/core'
import { failureReport, faultKinds, simulate } from '@quorate/sim'
import { expectCoverage } from '@quorate/test-support/sim/coverage'
import { expect, test } from 'vitest'
import { algorithms, settingsOf } from '../simulation/hosts/sweep.ts'
import { sampled } from '../simulation/sample.ts'
import { traced } from './early-campaigns.ts'

const SEEDS = Number(process.env['REFUSAL_SEEDS'] ?? sampled(120))
const FIRST = Number(process.env['SOAK_SEED'] ?? 1)

/** Steady lease reads keep the lease, so that no election is early. Rare ones take it and give it up. */
function readsOf(leaseShare: number): readonly ReadMode[] {
  const others = Array.from({ length: leaseShare }, (): ReadMode => 'quorum')
  return ['lease', { maxStalenessMs: 500 }, ...others]
}

test.for(['raft', 'paxos'] as const)(
  '%s keeps every guarantee when connections are refused',
  { timeout: 60_000 + 5_000 * SEEDS },
  async (name) => {
    const failures: string[] = []
    const counts = { refusals: 0, earlyCampaigns: 0, leaseReads: 0 }
    for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
      const random = createRandom(seed).fork('refusals')
      const others = faultKinds.filter((kind) => kind !== 'rot' && random.below(5) === 0)
      const run = await simulate({
        ...settingsOf(name),
        consensus: (own) => traced(algorithms[name].consensus(own), () => counts.earlyCampaigns++),
        seed,
        members: 3 + 2 * random.below(2),
        groups: 1 + random.below(2),
        durationMs: 10_000,
        everything: true,
        faults: ['refuse', ...others],
        reads: readsOf(4 ** random.below(5)),
      })
      if (run.failure !== undefined) failures.push(`SOAK_SEED=${seed}: ${failureReport(run)}`)
      counts.refusals += run.faults.refuse ?? 0
      counts.leaseReads += run.marks.get(`${name}/read/lease`) ?? 0
    }
    console.log(name, `${SEEDS} seeds from ${FIRST}`, counts)
    expect(failures).toEqual([])
    if (SEEDS < 10) return
    expectCoverage(() => {
      expect(Math.min(...Object.values(counts))).toBeGreaterThan(0)
    })
  },
)
