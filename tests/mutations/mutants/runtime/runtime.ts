// A bug of the code that the cores share, which the tests of hosts must find.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'runtime-frames-kept-by-entries',
    file: 'packages/core/src/algorithm/entries.ts',
    find: `  ownMemory(entries)
`,
    replace: '',
    breaks: 'An entry that is kept keeps nothing else of the frame that it came in.',
    killedBy: [
      {
        file: 'packages/core/test/entries.test.ts',
        name: 'retain at most twice their own',
      },
    ],
  },
]
