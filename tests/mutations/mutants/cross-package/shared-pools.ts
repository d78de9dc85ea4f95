import type { Mutant } from '../../src/mutant.ts'

const HTTP = 'packages/quorate/test/server/http/shared-pools.test.ts'
const CLOSE = 'packages/quorate/test/host/close.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'shared-pools-results-not-paced',
    file: 'packages/runtime/src/replica/replica.ts',
    find: 'if (pacer.isPaused)',
    replace: 'if (false)',
    breaks: 'Reads that share a barrier do not hold all their results at once.',
    killedBy: [{ file: HTTP, name: 'burst of reads' }],
  },
  {
    id: 'shared-pools-close-does-not-wait',
    file: 'packages/core/src/active-calls.ts',
    find: 'this.#count === 0 || signal',
    replace: 'true || signal',
    breaks: '`store.close()` finishes the calls that have begun.',
    killedBy: [{ file: CLOSE, name: 'each kind' }],
  },
]
