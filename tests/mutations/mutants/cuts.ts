// Bugs of a start after the log was cut, and then salvaged for a missing snapshot.
import type { Mutant } from '../src/mutant.ts'

const repaired = 'tests/integration/test/repaired-store.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'cuts-later-hard-state-kept',
    file: 'packages/storage-fs/src/repair/cut.ts',
    find: 'copy.position < position',
    replace: 'true',
    breaks: 'A salvage brings back no hard state that a cut has removed.',
    killedBy: [{ file: 'packages/storage-fs/test/cut.test.ts', name: 'from before a cut' }],
  },
  {
    id: 'cuts-term-before-snapshot',
    file: 'packages/raft/src/recover.ts',
    find: 'term > stored.term ?',
    replace: 'false ?',
    breaks: 'A Raft replica starts in no earlier term than that of its snapshot.',
    killedBy: [{ file: repaired, name: 'a Raft shard after a cut' }],
  },
  {
    id: 'cuts-promise-before-snapshot',
    file: 'packages/paxos/src/recover.ts',
    find: '  r.promised = Math.max(r.promised, r.snapshot?.epoch ?? 0)\n',
    replace: '',
    breaks: 'A Paxos replica starts with no smaller promise than the ballot of its snapshot.',
    killedBy: [{ file: repaired, name: 'a Paxos shard after a cut' }],
  },
]
