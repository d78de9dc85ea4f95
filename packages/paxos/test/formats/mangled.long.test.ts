// A core must not throw for any message from a peer. These tests alter the numbers in messages during random
// faults. PAXOS_SEEDS sets the number of runs.
import { expect, test } from 'vitest'
import { chaosGroups } from '../simulation/chaos.ts'
import { thrownFor } from '../support/mangled.ts'

const count = Number(process.env['PAXOS_SEEDS'] ?? 3)
const firstSeed = Number(process.env['SOAK_SEED'] ?? 1)

test.each(['three voters', 'small size limits and membership changes'])(
  'a replica does not throw on messages with corrupted numbers, in a group with %s',
  (name) => {
    for (let seed = firstSeed; seed < firstSeed + count; seed++) {
      const thrown = thrownFor({ ...chaosGroups[name], seed, steps: 1_500 })
      expect(thrown.slice(0, 3), `seed ${seed}`).toEqual([])
    }
  },
)
