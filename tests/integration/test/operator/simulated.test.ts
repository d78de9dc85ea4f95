// The operator test in the simulator. OPERATOR_SEEDS sets the number of schedules per algorithm, SOAK_SEED the first seed.
import { describe, test } from 'vitest'
import { scheduleOf, seedsOf } from './schedule.ts'
import { runInSimulator } from './simulated-driver.ts'

const INCIDENTS = 6

describe.each(['raft', 'paxos'] as const)(
  'operating a %s cluster in the simulator',
  (algorithm) => {
    test.each(seedsOf('OPERATOR_SEEDS', 5))(
      'loses no acknowledged write with SOAK_SEED=%i',
      (seed) => runInSimulator(algorithm, scheduleOf(seed, INCIDENTS)),
    )
  },
)

test('a host that rejoins with wrong peers before the first map snapshot gets the same map', () =>
  runInSimulator('paxos', scheduleOf(29, INCIDENTS)))
