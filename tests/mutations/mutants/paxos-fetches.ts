// Bugs of Paxos while a snapshot is fetched: what waits for it, and what replaces it.
import type { Mutant } from '../src/mutant.ts'

const src = 'packages/paxos/src'
const test = 'packages/paxos/test'

export const mutants: readonly Mutant[] = [
  {
    id: 'paxos-fetches-dead-donor-kept',
    file: `${src}/follower/fetch.ts`,
    find: 'fetch.lostAt ??= now',
    replace: 'fetch.lostAt = now',
    breaks: 'A donor that stays unreachable is given up for another.',
    killedBy: [{ file: `${test}/lost-donor.test.ts`, name: 'from a dead donor' }],
  },
  {
    id: 'paxos-fetches-live-donor-given-up',
    file: `${src}/receive.ts`,
    find: '  donorHeard(r, from)\n',
    replace: '',
    breaks: 'A donor that has sent a message is not taken for lost.',
    killedBy: [{ file: `${test}/lost-donor.test.ts`, name: 'if its donor sends messages' }],
  },
  {
    id: 'paxos-fetches-own-outage-ends-fetch',
    file: `${src}/follower/fetch.ts`,
    find: '  if (r.fetch?.lostAt !== undefined) r.fetch.lostAt = r.now\n',
    replace: '',
    breaks: 'A fetch resumes after an outage of its own host.',
    killedBy: [{ file: `${test}/lost-donor.test.ts`, name: 'after an outage' }],
  },
  {
    id: 'paxos-fetches-loss-of-a-later-member-unreported',
    file: 'packages/runtime/src/replica.ts',
    find: ' && !this.#driver.isDonor(peer)',
    replace: '',
    breaks: 'A lost donor is given up also if the log of the fetching replica does not name it.',
    killedBy: ['tests/integration/test/lost-donor.test.ts'],
  },
  {
    id: 'paxos-fetches-read-waits-for-repetition',
    file: `${src}/core.ts`,
    find: '    repeatHeldReads(r, this.#before.decided)\n',
    replace: '',
    breaks: 'A read during a state transfer waits no longer than for the entry of its snapshot.',
    killedBy: [{ file: `${test}/idle-refill.test.ts`, name: 'waits for no repetition' }],
  },
]
