// Checks the safety guarantees in every order of events during leader changes and membership changes.
// PAXOS_STATES explores further.
import { exploreSafely } from '@quorate/test-support/sim/exploration'
import { expect, test } from 'vitest'
import { changes } from './explorations.ts'

const cases = changes.map(({ name, options }) => [name, options] as const)

test.each(cases)('%s', { timeout: 300_000 }, (_name, options) => {
  expect(exploreSafely(options).states).toBeGreaterThan(1)
})
