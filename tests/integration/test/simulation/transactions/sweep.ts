// Runs many transaction schedules, prints what happened in them, and checks that they reached every interruption.
import { expectCoverage } from '@quorate/test-support/sim/coverage'
import { assert } from 'vitest'
import { COORDINATOR_STEPS } from '@quorate/test-support/kv/coordinator-steps'
import { interruptions } from '../../../../../packages/quorate/src/dev/transactions/transaction-load.ts'
import type { AlgorithmName } from '../store/plan.ts'
import { runSchedule } from './run.ts'
import { DURATION_MS, drawSignalled } from './schedule.ts'

const FAILURES_MAX = 3
/** What a sweep must have reached, by its least number of schedules. */
const COVERAGE: readonly (readonly [number, readonly string[]])[] = [
  [
    1,
    [
      'transactions are strictly serializable',
      'transfers keep the total',
      'no write skew or phantom',
      'uncontended reads take no locks',
    ],
  ],
  [
    4,
    [
      'calls decided across shards',
      'decides of coordinating hosts',
      'backups contain whole transactions',
      'backups are one moment',
      'read-only transactions are one moment',
      'crash',
      'refuse',
    ],
  ],
  [
    200,
    [
      ...interruptions,
      ...COORDINATOR_STEPS.map((step) => `coordinator killed before ${step}`),
      'killed with its host',
      'early campaigns after a true signal',
      'early campaigns after a false signal',
      'partition',
      'moves',
      'splits',
      'merges',
      'watch events',
    ],
  ],
]

/** Returns the failures, each with the command that replays it. */
export async function sweep(name: AlgorithmName, seeds: readonly number[]): Promise<string[]> {
  const totals: Record<string, number> = {}
  const failures: string[] = []
  for (const seed of seeds) {
    const { problems, counts } = await runSchedule(drawSignalled(name, seed))
    for (const [what, count] of Object.entries({ ...counts, schedules: 1 }))
      totals[what] = (totals[what] ?? 0) + count
    const replay = `SOAK_SEED=${seed} TXN_SEEDS=1 TXN_DURATION_MS=${DURATION_MS} TXN_CONSENSUS=${name} npm test -- tests/integration/test/simulation/transactions/serializability.long.test.ts`
    if (problems.length > 0) failures.push([...problems, `replay: ${replay}`].join('\n'))
    if (failures.length === FAILURES_MAX) break
  }
  console.log(
    `${name} from seed ${seeds[0]}: ${JSON.stringify(totals, Object.keys(totals).toSorted())}`,
  )
  if (failures.length > 0) return failures
  const required = COVERAGE.flatMap(([least, names]) => (seeds.length >= least ? names : []))
  const missed = required.filter((what) => !totals[what])
  expectCoverage(() => assert.isEmpty(missed, `no schedule reached ${missed.join(', ')}`))
  return []
}
