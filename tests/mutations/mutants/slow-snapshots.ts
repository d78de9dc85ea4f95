import type { Mutant } from '../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'slow-snapshots-requests-without-limit',
    file: 'packages/runtime/src/chunk-windows.ts',
    find: '        window.size = 1\n',
    replace: '',
    breaks: 'Groups repeat their late requests for chunks until no answer is in time any more.',
    killedBy: [{ file: 'tests/integration/test/slow-snapshots.test.ts', name: 'raft' }],
  },
]
