// The operator test with keys, topics, blobs and a custom store, in the simulator. OPERATOR_SERVICE_SEEDS sets the
// number of schedules per algorithm, SOAK_SEED the first seed, and OPERATOR_ALGORITHM selects one algorithm.
import { describe, test } from 'vitest'
import { sampledCases } from '../simulation/sample.ts'
import { algorithms } from './driver.ts'
import { operateAndRestore } from './scenarios.ts'
import { replacementOf, seedsOf } from './schedule.ts'
import { inSimulator } from './simulated-driver.ts'

const INCIDENTS = 4

describe.each(sampledCases(algorithms()))(
  'a simulated %s cluster with all services',
  (algorithm) => {
    test.each(seedsOf('OPERATOR_SERVICE_SEEDS', 6))(
      'keeps all acknowledged data through host replacement and a restore with SOAK_SEED=%i',
      (seed) => operateAndRestore(inSimulator, algorithm, replacementOf(seed, INCIDENTS)),
    )
  },
)
