// Bugs in log time and leases when a clock runs fast or is suspended.
import type { Mutant } from '../../src/mutant.ts'

const faults = 'tests/integration/test/simulation/store/clock-faults.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-clocks-log-time-by-own-rate',
    file: 'packages/kv/src/time/shard-time.ts',
    find: 'Math.max(logMs, Math.round(clusterMs + byMs))',
    replace: 'Math.max(Math.floor(expectedMs), Math.round(clusterMs + byMs))',
    breaks: 'A clock that runs fast ends no session early.',
    killedBy: [{ file: faults, name: 'a session is right with a clock that is running fast' }],
  },
  {
    id: 'kv-clocks-lease-outlives-suspension',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: "if (this.#core.status().role === 'leader') this.#aheadMs +=",
    replace: "if (this.#core.status().role === 'candidate') this.#aheadMs +=",
    breaks: 'A store answers no lease read by a lease from before a suspension.',
    killedBy: [{ file: faults, name: 'a lease read is right with a clock that is suspended' }],
  },
]
