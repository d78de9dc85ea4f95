// Members of Paxos that catch up while the log grows by more than `promoteLagEntries` in a round trip.
import type { Mutant } from '../../src/mutant.ts'

const killedBy = [
  { file: 'packages/paxos/test/election/distant-voters.test.ts', name: 'during writes,' },
]

export const mutants: readonly Mutant[] = [
  {
    id: 'distant-joiners-chase-the-end',
    file: 'packages/paxos/src/leader/membership.ts',
    find: '>= r.catchUpTo',
    replace: '>= r.log.lastIndex',
    breaks: 'A member that keeps up with steady writes becomes a voter.',
    killedBy,
  },
]
