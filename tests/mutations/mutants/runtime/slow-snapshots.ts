// A bug of the storage in memory that shows with slow snapshots.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'slow-snapshots-abandoned-part-stays',
    file: 'packages/storage-memory/src/memory-storage.ts',
    find: 'const ABANDONED_MS = 120_000',
    replace: 'const ABANDONED_MS = Infinity',
    breaks: 'The part of a snapshot whose donor has failed leaves no room for entries.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/slow-snapshots.test.ts',
        name: 'no room for entries',
      },
    ],
  },
]
