// Every order of events around ballots: no promise breaks in any of them. PAXOS_STATES explores further.
import { exploreSafely } from '@quorate/test-support/sim/exploration'
import { expect, test } from 'vitest'
import { duels } from './explorations.ts'

test.each(duels)('$name', { timeout: 300_000 }, ({ options }) => {
  expect(exploreSafely(options).states).toBeGreaterThan(1)
})
