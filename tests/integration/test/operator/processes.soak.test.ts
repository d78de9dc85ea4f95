// The operator test on real processes. OPERATOR_PROCESS_SEEDS sets the number of schedules per algorithm, SOAK_SEED the first seed,
// and OPERATOR_ALGORITHM selects one algorithm.
import { describe, test } from 'vitest'
import { algorithms } from './driver.ts'
import { operateKeys } from './scenarios.ts'
import { scheduleOf, seedsOf } from './schedule.ts'
import { onProcesses } from './process-driver.ts'

const INCIDENTS = 3

describe.each(algorithms())('operating a %s cluster on real processes', (algorithm) => {
  test.each(seedsOf('OPERATOR_PROCESS_SEEDS', 1))(
    'loses no acknowledged write with SOAK_SEED=%i',
    (seed) => operateKeys(onProcesses, algorithm, scheduleOf(seed, INCIDENTS)),
  )
})
