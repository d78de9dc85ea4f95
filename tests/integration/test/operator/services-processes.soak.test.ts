// The operator test with keys, topics, blobs and a custom store, on real processes. OPERATOR_PROCESS_SEEDS sets the
// number of schedules per algorithm, SOAK_SEED the first seed, and OPERATOR_ALGORITHM selects one algorithm.
import { describe, test } from 'vitest'
import { algorithms } from './driver.ts'
import { operateAndRestore } from './scenarios.ts'
import { replacementOf, seedsOf } from './schedule.ts'
import { onProcesses } from './process-driver.ts'

const INCIDENTS = 2

describe.each(algorithms())('a %s cluster of processes with all services', (algorithm) => {
  test.each(seedsOf('OPERATOR_PROCESS_SEEDS', 1))(
    'keeps all acknowledged data through host replacement and a restore with SOAK_SEED=%i',
    (seed) => operateAndRestore(onProcesses, algorithm, replacementOf(seed, INCIDENTS)),
  )
})
