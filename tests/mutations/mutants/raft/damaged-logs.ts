// Voters that cannot read entries which they acknowledged, and the model that judges them.
import type { Mutant } from '../../src/mutant.ts'

const groups = (name: string) => [
  { file: 'tests/integration/test/simulation/cores/compound-faults.test.ts', name },
]

export const mutants: readonly Mutant[] = [
  {
    id: 'damaged-logs-record-outlives-loss',
    file: 'packages/raft/src/recover.ts',
    find: 'if (r.lostIndex > 0) clearLostIfRepaired(r)',
    replace: 'if (r.lostIndex < 0) clearLostIfRepaired(r)',
    breaks: 'A voter of Raft whose earlier damage has passed records the loss of later entries.',
    killedBy: groups('damage that passed'),
  },
  {
    id: 'damaged-logs-snapshot-ends-floor',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: '  if (r.relearn !== undefined) finishRelearning(r, before)',
    replace: '  if (r.relearn !== undefined) finishRelearning(r, before)\n  r.floor = undefined',
    breaks: 'A voter of Paxos remembers what it accepted when a snapshot replaces its damaged log.',
    killedBy: groups('dropped after damage'),
  },
  {
    id: 'damaged-logs-snapshot-ends-record',
    file: 'packages/raft/src/follower/snapshot.ts',
    find: 'r.log.lastEpoch, r.lostIndex, r.lostTerm)) {',
    replace: 'r.log.lastEpoch, 0, 0)) {',
    breaks: 'A voter of Raft remembers what it stored when a snapshot replaces its damaged log.',
    killedBy: groups('dropped after damage'),
  },
  {
    id: 'damaged-logs-record-outlives-conflict',
    file: 'packages/raft/src/follower/append.ts',
    find: '  if (r.lostIndex > 0) clearLostEntries(r)\n',
    replace: '',
    breaks:
      'A voter that a leader has repaired with a shorter log refuses its vote to an equal log.',
    killedBy: [
      {
        file: 'packages/raft/test/recovery/damage.test.ts',
        name: 'to be obsolete .a new entry',
      },
    ],
  },
  {
    id: 'damaged-logs-record-outlives-conflicting-snapshot',
    file: 'packages/raft/src/follower/snapshot.ts',
    find: 'index <= r.log.lastIndex) clearLostEntries(r)',
    replace: 'index < 0) clearLostEntries(r)',
    breaks:
      'A voter that a snapshot has repaired with a shorter log cannot replace a failed leader.',
    killedBy: [
      {
        file: 'packages/raft/test/recovery/damage.test.ts',
        name: 'a voter whose damaged log was replaced by a snapshot at',
      },
    ],
  },
  {
    id: 'damaged-logs-known-term-ignored',
    file: 'packages/raft/src/extensions/damaged-log.ts',
    find: ' || recovered.lastEpochKnown === true',
    replace: '',
    breaks: 'A voter with an unreadable last entry elects a log that has this entry.',
    killedBy: [
      { file: 'packages/raft/test/recovery/damage.test.ts', name: 'a term without entries' },
    ],
  },
  {
    id: 'damaged-logs-unknown-term-trusted',
    file: 'packages/raft/src/extensions/damaged-log.ts',
    find: 'recovered.lastEpochKnown === true',
    replace: 'recovered.lastEpochKnown !== false',
    breaks: 'A voter does not rely on the term of an entry for which its storage does not vouch.',
    killedBy: [
      {
        file: 'packages/raft/test/recovery/damage.test.ts',
        name: 'a replica assumes that an unreadable',
      },
    ],
  },
  {
    id: 'damaged-logs-guessed-epoch-known',
    file: 'packages/storage-fs/src/log/fs-log.ts',
    find: ' && table.size(last) > 0',
    replace: '',
    breaks: 'A storage does not vouch for the epoch of an entry whose record is lost.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/recovery/last-epoch.test.ts',
        name: 'the epoch of the last entry',
      },
    ],
  },
]
