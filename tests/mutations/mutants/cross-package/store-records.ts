// Bugs in an operator's access to records.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'store-records-etag',
    file: 'packages/runtime/src/program/store/records/record-admin.ts',
    find: 'etag !== etagOf(stored)',
    replace: 'false',
    breaks: 'An edit never overwrites a concurrent change.',
    killedBy: [
      { file: 'packages/cluster/test/store/record-access.test.ts', name: 'lose no update' },
    ],
  },
  {
    id: 'store-records-sweep',
    file: 'packages/runtime/src/program/replica/program-replica.ts',
    find: 'this.#sweep.restart()',
    replace: '',
    breaks: 'An imported record of an older version is migrated.',
    killedBy: [
      {
        file: 'packages/quorate/test/cli/store-records.test.ts',
        name: 'migrated in the background',
      },
    ],
  },
]
