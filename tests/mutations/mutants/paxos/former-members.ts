// Replicas that keep requesting entries from members that are gone.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'former-members-timer-always-first',
    file: 'packages/paxos/src/follower/election-timer.ts',
    find: 'NEXT_DONOR_BEATS = 5',
    replace: 'NEXT_DONOR_BEATS = 3',
    breaks: 'A replica of Paxos whose known members are all gone gets its entries from the leader.',
    killedBy: ['tests/integration/test/membership/former-members.test.ts'],
  },
]
