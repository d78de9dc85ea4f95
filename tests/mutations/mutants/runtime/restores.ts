import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'restores-query-sees-a-part',
    file: 'packages/runtime/src/lanes/apply-lane.ts',
    find: '    this.isRestoring = true\n',
    replace: '',
    breaks: 'A query during a restore is answered from a part of the snapshot.',
    killedBy: ['tests/integration/test/snapshots/queries-during-restores.test.ts'],
  },
  {
    id: 'restores-delay-local-reads',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: ' && this.stateMachine.restoresAtomically !== true',
    replace: '',
    breaks: 'Local reads of a store time out while the nearest replica is being restored.',
    killedBy: ['packages/kv/test/replica/restoring.test.ts'],
  },
  {
    id: 'restores-earlier-query-sees-a-part',
    file: 'packages/runtime/src/lanes/apply-lane.ts',
    find: '    this.restores++\n',
    replace: '',
    breaks:
      'An asynchronous query that a restore overtakes is answered from a part of the snapshot.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/queries-during-restores.test.ts',
        name: 'is repeated if it began earlier',
      },
    ],
  },
]
