// The operator test on real processes. OPERATOR_PROCESS_SEEDS sets the number of schedules per algorithm, SOAK_SEED the first seed.
import { describe, test } from 'vitest'
import { scheduleOf, seedsOf } from './schedule.ts'
import { runOnProcesses } from './process-driver.ts'

const INCIDENTS = 3

describe.each(['raft', 'paxos'] as const)(
  'operating a %s cluster on real processes',
  (algorithm) => {
    test.each(seedsOf('OPERATOR_PROCESS_SEEDS', 1))(
      'loses no acknowledged write with SOAK_SEED=%i',
      (seed) => runOnProcesses(algorithm, scheduleOf(seed, INCIDENTS)),
    )
  },
)
