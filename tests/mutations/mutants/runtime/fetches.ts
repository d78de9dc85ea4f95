// Bugs while a snapshot is fetched: what waits for it, and what replaces it.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'fetches-paxos-read-waits-for-repetition',
    file: 'packages/paxos/src/core.ts',
    find: '    repeatReadsOfRefill(r, this.#before.decided)\n',
    replace: '',
    breaks: 'A read during a state transfer waits no longer than for the entry of its snapshot.',
    killedBy: [
      { file: 'packages/paxos/test/recovery/idle-refill.test.ts', name: 'a read in mode' },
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
