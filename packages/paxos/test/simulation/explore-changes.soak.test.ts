// Every order of events around changes of leader and of members: no promise breaks in any of them.
// PAXOS_STATES explores further.
import { exploreSafely } from '@quorate/test-support/sim/exploration'
import { expect, test } from 'vitest'
import { changes } from './explorations.ts'

test.each(changes)('$name', { timeout: 300_000 }, ({ options }) => {
  expect(exploreSafely(options).states).toBeGreaterThan(1)
})
