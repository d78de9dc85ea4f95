// Bugs in the restores and snapshots of stores with `perKey`.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'store-keys-restore-over-quota',
    file: 'packages/runtime/src/program/store/records/repartition.ts',
    find: 'this.sizes = this.#sizes',
    replace: '',
    breaks: 'A restore into other shards checks the quota.',
    killedBy: [{ file: 'packages/cluster/test/store/keys.test.ts', name: 'a backup restores' }],
  },
  {
    id: 'store-keys-superseded-snapshot',
    file: 'packages/cluster/src/store/section-import.ts',
    find: 'upload.undo()',
    replace: 'upload.keep()',
    breaks: 'A superseded snapshot restores no key.',
    killedBy: [{ file: 'packages/cluster/test/store/keys.test.ts', name: 'omits a superseded' }],
  },
]
