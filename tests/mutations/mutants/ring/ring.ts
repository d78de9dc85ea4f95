// Faults of placements: replicas in one zone, and snapshots that change.
import type { Mutant } from '../../src/mutant.ts'

const options = 'packages/ring/test/options.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'ring-overflow-ignores-zones',
    file: 'packages/ring/src/algorithms/bounded-loads.ts',
    find: 'this.members[0]!.zone.length > 0',
    replace: 'this.members[0]!.zone.length > 4',
    breaks: 'A slot that has overflowed to another member has two replicas in one zone.',
    killedBy: [{ file: options, name: 'where a slot has overflowed' }],
  },
  {
    id: 'ring-split-keeps-buffer',
    file: 'packages/ring/src/table/range-key.ts',
    find: 'new Uint8Array(keyBytes(key))',
    replace: 'keyBytes(key).slice()',
    breaks: 'A table of ranges changes when the buffer of a split key is reused.',
    killedBy: [{ file: options, name: 'does not change with the buffers' }],
  },
]
