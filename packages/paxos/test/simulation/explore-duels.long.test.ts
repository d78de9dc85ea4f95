// Every order of events around ballots: no promise breaks in any of them. PAXOS_STATES explores further.
import { explore } from '@quorate/sim'
import { expect, test } from 'vitest'
import { duels, violationOf } from './explorations.ts'

test.each(duels)('$name', { timeout: 300_000 }, ({ options }) => {
  const result = explore(options)
  expect(violationOf(result)).toBe('')
  expect(result.states).toBeGreaterThan(1)
})
