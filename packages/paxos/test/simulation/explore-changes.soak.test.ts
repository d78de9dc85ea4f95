// Every order of events around changes of leader and of members: no promise breaks in any of them.
// PAXOS_STATES explores further.
import { explore } from '@quorate/sim'
import { expect, test } from 'vitest'
import { changes, violationOf } from './explorations.ts'

test.each(changes)('$name', { timeout: 300_000 }, ({ options }) => {
  const result = explore(options)
  expect(violationOf(result)).toBe('')
  expect(result.states).toBeGreaterThan(1)
})
