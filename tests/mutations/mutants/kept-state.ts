// Replicas whose state machine keeps its state on disk, and starts ahead of the hard state or of a damaged log.
import type { Mutant } from '../src/mutant.ts'

const groups = (name: string) => [{ file: 'tests/integration/test/kept-state.test.ts', name }]

export const mutants: readonly Mutant[] = [
  {
    id: 'kept-state-ballot-outlives-configuration',
    file: 'packages/paxos/src/recover.ts',
    find: 'of other members.\n    r.out.hardStateChanged = true',
    replace: 'of other members.',
    breaks: 'A voter of Paxos reports no accepted ballot of an earlier configuration.',
    killedBy: groups('forgets the accepted ballot'),
  },
  {
    id: 'kept-state-floor-ends-in-step',
    file: 'packages/paxos/src/follower/accept.ts',
    find: 'r.floor = lostOfApplied(r)',
    replace: 'r.floor = undefined',
    breaks: 'A replica of Paxos starts again while its repaired log is behind its state.',
    killedBy: groups('in step with a leader'),
  },
  {
    id: 'kept-state-floor-shortened',
    file: 'packages/paxos/src/recover.ts',
    find: 'Math.max(init.recovered.lastIndex, init.appliedIndex)',
    replace: 'init.recovered.lastIndex',
    breaks: 'A replica of Paxos starts again after damage to a log that was behind its state.',
    killedBy: groups('in step with a leader'),
  },
  {
    id: 'kept-state-record-behind-state',
    file: 'packages/raft/src/recover.ts',
    find: 'Math.max(r.lostIndex, appliedIndex)',
    replace: 'Math.max(r.lostIndex, 0)',
    breaks: 'A replica of Raft starts again after it applied entries past its record of lost ones.',
    killedBy: groups('damaged twice'),
  },
  {
    id: 'kept-state-witness-only-in-log',
    file: 'packages/raft/src/core.ts',
    find: 'r.lacksCommands || isFormerWitness(r)',
    replace: 'r.lacksCommands',
    breaks: 'A former witness with a damaged log is restored before it becomes a voter.',
    killedBy: groups('former witness'),
  },
  {
    id: 'kept-state-witness-stored-late',
    file: 'packages/raft/src/follower/append.ts',
    find: 'if (isFormerWitness(r)) r.out.hardStateChanged = true',
    replace: '',
    breaks: 'A former witness stores that it lacks commands with the entry that ends its role.',
    killedBy: groups('former witness'),
  },
  {
    id: 'kept-state-applied-before-term',
    file: 'packages/raft/src/apply.ts',
    find: ' || awaitsTerm(r)',
    replace: '',
    breaks: 'A replica of Raft repairs no applied entry from a leader of an earlier term.',
    killedBy: groups('before the term'),
  },
  {
    id: 'kept-state-snapshot-past-commit',
    file: 'packages/raft/src/follower/snapshot.ts',
    find: 'if (index > r.commitIndex) return\n',
    replace: '\n',
    breaks: 'A replica of Raft goes on after a snapshot during the repair of its log.',
    killedBy: groups('raft takes no snapshot'),
  },
  {
    id: 'kept-state-snapshot-past-decided',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: 'if (index > r.decided) return\n',
    replace: '\n',
    breaks: 'A replica of Paxos goes on after a snapshot during the repair of its log.',
    killedBy: groups('paxos takes no snapshot'),
  },
]
