// What `takeSnapshot()` reports of a snapshot that its core has ignored, or that was begun before the call;
// and the replacement of an unreadable one.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'taken-snapshots-raft-ignores-replacement',
    file: 'packages/raft/src/follower/snapshot.ts',
    find: 'index < newest',
    replace: 'index <= newest',
    breaks: 'A snapshot at the same index replaces an unreadable one.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/unreadable-snapshot.test.ts',
        name: 'with other bytes',
      },
    ],
  },
  {
    id: 'taken-snapshots-paxos-ignores-replacement',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: 'index < newest',
    replace: 'index <= newest',
    breaks: 'A snapshot at the same index replaces an unreadable one.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/unreadable-snapshot.test.ts',
        name: 'with other bytes',
      },
    ],
  },
]
