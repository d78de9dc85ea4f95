// A core throws for nothing that a peer may have sent: messages with changed numbers, to every state that a
// group under faults comes to. PAXOS_SEEDS tries more of them.
import { expect, test } from 'vitest'
import { chaosGroups } from '../simulation/chaos.ts'
import { thrownFor } from '../support/mangled.ts'

const count = Number(process.env['PAXOS_SEEDS'] ?? 3)
const firstSeed = Number(process.env['SOAK_SEED'] ?? 1)

test.each(['three voters', 'tight limits, and members that change'])('%s', (name) => {
  for (let seed = firstSeed; seed < firstSeed + count; seed++) {
    const thrown = thrownFor({ ...chaosGroups[name], seed, steps: 1_500 })
    expect(thrown.slice(0, 3), `seed ${seed}`).toEqual([])
  }
})
