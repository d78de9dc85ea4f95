// Random faults with many seeds, in groups of different shapes. A failure prints its seed;
// PAXOS_SEED repeats one, PAXOS_SEEDS makes more of them.
import { firstFailure } from '@quorate/test-support/sim/chaos'
import { describe, expect, test } from 'vitest'
import type { ChaosOptions } from './chaos.ts'
import { chaos, chaosGroups } from './chaos.ts'

function expectAll(options: Omit<ChaosOptions, 'seed' | 'steps'>): void {
  const failure = firstFailure('PAXOS', (seed) => chaos({ ...options, seed, steps: 1_500 }))
  expect(failure).toBeUndefined()
}

describe('a group stays safe under random faults and recovers afterwards, with', () => {
  test.each(Object.entries(chaosGroups))('%s', (_name, options) => expectAll(options))
})
