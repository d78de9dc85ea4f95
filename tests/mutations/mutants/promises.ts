// Bugs of a start after a salvage that has lost the latest promises.
import type { Mutant } from '../src/mutant.ts'

const file = 'packages/paxos/src/recover.ts'
const killedBy = ['packages/paxos/test/earlier-hard-state.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'promises-before-entries',
    file,
    find: 'if (leadsAlone(r)) r.promised =',
    replace: 'if (false) r.promised =',
    breaks: 'The only voter starts with no smaller promise than the ballot of its last entry.',
    killedBy,
  },
  {
    id: 'promises-raised-among-voters',
    file,
    find: 'if (leadsAlone(r)) r.promised =',
    replace: 'r.promised =',
    breaks: 'One of several voters takes no part with entries of a ballot that it has forgotten.',
    killedBy,
  },
]
