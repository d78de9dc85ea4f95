// Tests on the real clock are told from simulations by their code.
import { expect, it } from 'vitest'
import { clockOf } from '../vitest/test-clocks.mjs'

it.each([
  ['real-time', ["import { fork } from 'node:child_process'"]],
  ['real-time', ['await expect\n  .poll(leader)']],
  ['real-time', ['await openStore({})']],
  ['real-time', ['settlingClock()', 'webSockets({})']],
  ['simulated', ['await openStore({ host: { clock } })', 'settlingClock()']],
  ['simulated', ['expect(hash(key)).toBe(1)']],
])('is %s: %j', (clock, code) => {
  expect(clockOf('a.test.ts', code)).toBe(clock)
})

it.each([
  ['packages/kv/test/client/client.long.test.ts', 'real-time'],
  ['tests/integration/test/recovery/failover.test.ts', 'real-time'],
  ['tests/integration/test/simulation/hosts/raft.long.test.ts', 'simulated'],
  ['tests/integration/test/operator/simulated.long.test.ts', 'simulated'],
])('%s, with its fixtures, is %s', (file, clock) => {
  expect(clockOf(file)).toBe(clock)
})
