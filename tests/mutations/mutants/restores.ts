import type { Mutant } from '../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'restores-query-sees-a-part',
    file: 'packages/runtime/src/apply-lane.ts',
    find: '    this.isRestoring = true\n',
    replace: '',
    breaks: 'A query during a restore is answered from a part of the snapshot.',
    killedBy: ['tests/integration/test/queries-during-restores.test.ts'],
  },
]
