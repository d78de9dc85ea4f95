// Bugs while a snapshot is fetched: what waits for it, and what replaces it.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/runtime/src'
const lostDonor = 'tests/integration/test/snapshots/lost-donor.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'fetches-dead-donor-kept',
    file: `${src}/snapshot/snapshot-exchange.ts`,
    find: 'gone || (await holdsUpGroup(meta, signal))',
    replace: 'gone',
    breaks: 'A group without a leader does not wait for the fetch from a dead donor.',
    killedBy: [{ file: lostDonor, name: 'gives up' }],
  },
  {
    id: 'fetches-dead-leader-counts',
    file: `${src}/host/create-host.ts`,
    find: ' || !this.reachable(status.leader)',
    replace: '',
    breaks: 'A replica that still names a dead leader reports that it has none.',
    killedBy: [{ file: lostDonor, name: 'gives up' }],
  },
  {
    id: 'fetches-own-outage-ends-fetch',
    file: `${src}/snapshot/leaderless.ts`,
    find: '>= majority(voters.length)',
    replace: '> 0',
    breaks: 'A fetch resumes after an outage of its own links.',
    killedBy: [{ file: lostDonor, name: 'outlasts an outage' }],
  },
  {
    id: 'fetches-removed-voter-counts',
    file: `${src}/snapshot/snapshot-exchange.ts`,
    find: 'own.version > meta.membership.version ? own : meta.membership',
    replace: 'meta.membership',
    breaks: 'A removed voter does not make a group with a leader count as one without.',
    killedBy: [{ file: lostDonor, name: 'removed during its fetch' }],
  },
  {
    id: 'fetches-connected-donor-given-up',
    file: `${src}/snapshot/snapshot-exchange.ts`,
    find: ' || context.reachable(donor)',
    replace: '',
    breaks: 'A fetch waits for a slow donor that is connected, also in a group without a leader.',
    killedBy: [{ file: lostDonor, name: 'keeps a connected donor' }],
  },
  {
    id: 'fetches-paxos-read-waits-for-repetition',
    file: 'packages/paxos/src/core.ts',
    find: '    repeatReadsOfRefill(r, this.#before.decided)\n',
    replace: '',
    breaks: 'A read during a state transfer waits no longer than for the entry of its snapshot.',
    killedBy: [
      { file: 'packages/paxos/test/recovery/idle-refill.test.ts', name: 'waits for no repetition' },
    ],
  },
  {
    id: 'fetches-raft-same-offer-ignored',
    file: 'packages/raft/src/follower/snapshot.ts',
    find: 'if (same && fetch.term === r.term) return',
    replace: 'if (same) return',
    breaks: 'A fetch goes on at a later leader that offers the same snapshot.',
    killedBy: [
      { file: 'tests/integration/test/snapshots/same-offer.test.ts', name: 'a Raft follower' },
    ],
  },
  {
    id: 'fetches-paxos-same-offer-ignored',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: 'if (same && fetch.donor === from) return',
    replace: 'if (same) return',
    breaks: 'A fetch goes on at a later leader that offers the same snapshot.',
    killedBy: [
      { file: 'tests/integration/test/snapshots/same-offer.test.ts', name: 'a Paxos follower' },
    ],
  },
]
