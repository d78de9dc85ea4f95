// A bug of Paxos that shows while a replica moves.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-placement-paxos-alone-keeps-quorums',
    file: 'packages/paxos/src/index.ts',
    find: 'priority: 1, quorums: undefined',
    replace: 'priority: 1',
    breaks:
      'A host that has lost its disk starts again also with quorums that need several voters.',
    killedBy: ['tests/integration/test/membership/rejoin-options.test.ts'],
  },
]
