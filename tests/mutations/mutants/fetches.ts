// Bugs while a snapshot is fetched: what waits for it, and what replaces it.
import type { Mutant } from '../src/mutant.ts'

const exchange = 'packages/runtime/src/snapshot-exchange.ts'
const donors = 'packages/runtime/test/donors.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'fetches-dead-donor-kept',
    file: exchange,
    find: '(lostAt ?? clock.now())',
    replace: 'clock.now()',
    breaks: 'A donor that stays unreachable is given up for another.',
    killedBy: ['tests/integration/test/lost-donor.test.ts'],
  },
  {
    id: 'fetches-donor-without-time-to-return',
    file: exchange,
    find: 'lostAt + patienceMs',
    replace: 'lostAt',
    breaks: 'A fetch resumes after a short outage of its donor.',
    killedBy: [{ file: donors, name: 'keeps to a donor' }],
  },
  {
    id: 'fetches-own-outage-ends-fetch',
    file: exchange,
    find: '>= majority(voters.length)',
    replace: '> 1',
    breaks: 'A fetch resumes after an outage of its own host or site.',
    killedBy: [{ file: donors, name: 'keeps to a donor' }],
  },
  {
    id: 'fetches-return-of-donor-missed',
    file: exchange,
    find: '          watchDonor()\n          try {',
    replace: '          try {',
    breaks: 'Short outages of a donor do not add up to a long one.',
    killedBy: [{ file: donors, name: 'returns at once' }],
  },
  {
    id: 'fetches-same-outage-ends-each-fetch',
    file: exchange,
    find: '          patienceMs = 2 * (clock.now() - lostAt)\n',
    replace: '',
    breaks: 'A long fetch succeeds over a link with repeated long outages.',
    killedBy: [{ file: donors, name: 'outlasts the outages' }],
  },
  {
    id: 'fetches-patience-only-grows',
    file: exchange,
    find: '      patienceMs = LOST_DONOR_MS\n',
    replace: '',
    breaks: 'A lost donor is given up early again after a fetch has succeeded.',
    killedBy: [{ file: donors, name: 'outlasts the outages' }],
  },
  {
    id: 'fetches-paxos-read-waits-for-repetition',
    file: 'packages/paxos/src/core.ts',
    find: '    repeatHeldReads(r, this.#before.decided)\n',
    replace: '',
    breaks: 'A read during a state transfer waits no longer than for the entry of its snapshot.',
    killedBy: [
      { file: 'packages/paxos/test/idle-refill.test.ts', name: 'waits for no repetition' },
    ],
  },
]
