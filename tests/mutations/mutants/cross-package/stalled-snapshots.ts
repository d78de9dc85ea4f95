// Bugs in how a host treats a read of a snapshot that does not end.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'stalled-snapshots-raft-awaits-commit',
    file: 'packages/raft/src/extensions/automatic-transfer.ts',
    find: ' || r.avoidsLeading',
    replace: '',
    breaks: 'A leader that should not lead leaves before its first commit.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/stalled-snapshot-read.test.ts',
        name: 'first commit',
      },
    ],
  },
  {
    id: 'stalled-snapshots-paxos-awaits-commit',
    file: 'packages/paxos/src/extensions/leadership-transfer.ts',
    find: ' || r.avoidsLeading',
    replace: '',
    breaks: 'A leader that should not lead leaves before its first commit.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/stalled-snapshot-read.test.ts',
        name: 'first commit',
      },
    ],
  },
  {
    id: 'stalled-snapshots-raft-awaits-change',
    file: 'packages/raft/src/extensions/automatic-transfer.ts',
    find: "awaitsChange(r, 'change')",
    replace: 'r.change !== undefined',
    breaks: 'A leader that should not lead leaves a change of members that does not commit.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/stalled-snapshot-read.test.ts',
        name: 'change of members',
      },
    ],
  },
  {
    id: 'stalled-snapshots-paxos-awaits-change',
    file: 'packages/paxos/src/extensions/leadership-transfer.ts',
    find: "awaitsChange(r, 'seal')",
    replace: 'r.change !== undefined',
    breaks: 'A leader that should not lead leaves a change of members that does not commit.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/stalled-snapshot-read.test.ts',
        name: 'change of members',
      },
    ],
  },
  {
    id: 'stalled-snapshots-raft-repeated-change',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'if (r.avoidsLeading && ',
    replace: 'if (r.now < 0 && ',
    breaks:
      'A caller that repeats a change of members does not hold a leader that should not lead.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/stalled-snapshot-read.test.ts',
        name: 'between attempts',
      },
    ],
  },
  {
    id: 'stalled-snapshots-paxos-repeated-change',
    file: 'packages/paxos/src/leader/membership.ts',
    find: 'if (r.avoidsLeading && ',
    replace: 'if (r.now < 0 && ',
    breaks:
      'A caller that repeats a change of members does not hold a leader that should not lead.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/stalled-snapshot-read.test.ts',
        name: 'between attempts',
      },
    ],
  },
  {
    id: 'stalled-snapshots-paxos-awaits-adopted-stop-sign',
    file: 'packages/paxos/src/extensions/leadership-transfer.ts',
    find: ' || r.avoidsLeading',
    replace: ' || (r.avoidsLeading && !r.sealed)',
    breaks: 'A leader that should not lead leaves an adopted stop-sign that it cannot decide.',
    killedBy: [
      {
        file: 'packages/paxos/test/membership/adopted-stop-sign.test.ts',
        name: 'a draining leader that cannot decide',
      },
    ],
  },
  {
    id: 'stalled-snapshots-change-never-overdue',
    file: 'packages/core/src/algorithm/change.ts',
    find: 'r.now >= change.deadline',
    replace: 'r.now < 0',
    breaks: 'A leader that should not lead leaves a change of members that does not commit.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/stalled-snapshot-read.test.ts',
        name: 'change of members',
      },
    ],
  },
]
