// A leader whose disk completes no write.
import type { Mutant } from '../src/mutant.ts'

const killedBy = ['tests/integration/test/stalled-disk.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'stalled-leaders-raft-stays',
    file: 'packages/raft/src/leader/tick.ts',
    find: 'waitsForDisk(r))',
    replace: 'false)',
    breaks: 'A leader with a stalled disk lets another voter lead.',
    killedBy,
  },
  {
    id: 'stalled-leaders-raft-slow-disk-leaves',
    file: 'packages/raft/src/core.ts',
    find: '  r.stalledBeats = 0\n',
    replace: '',
    breaks: 'A leader whose disk still writes keeps leading.',
    killedBy,
  },
  {
    id: 'stalled-leaders-paxos-stays',
    file: 'packages/paxos/src/leader/tick.ts',
    find: 'r.decided > r.log.stableIndex',
    replace: 'false',
    breaks: 'A leader with a stalled disk lets another voter lead.',
    killedBy,
  },
  {
    id: 'stalled-leaders-paxos-slow-disk-leaves',
    file: 'packages/paxos/src/core.ts',
    find: '  r.stalledBeats = 0\n',
    replace: '',
    breaks: 'A leader whose disk still writes keeps leading.',
    killedBy,
  },
  {
    id: 'stalled-leaders-to-priority-0',
    file: 'packages/core/src/algorithm/transfer.ts',
    find: ' && target.priority > 0',
    replace: '',
    breaks: 'No leader transfers leadership to priority 0 by itself.',
    killedBy,
  },
  {
    id: 'stalled-leaders-paxos-prepare-waits',
    file: 'packages/paxos/src/prepare.ts',
    find: "if (r.role === 'leader') r.out.send(to, message)",
    replace: 'if (false) r.out.send(to, message)',
    breaks: 'A leader with a stalled disk still asks for a promise that it lacks.',
    killedBy: ['packages/paxos/test/slow-disk.test.ts'],
  },
  {
    id: 'stalled-leaders-paxos-donor-waits',
    file: 'packages/paxos/src/follower/donate.ts',
    find: 'if (prev + entries.length <= r.decided)',
    replace: 'if (false)',
    breaks: 'A replica with a stalled disk still gives decided entries.',
    killedBy: ['packages/paxos/test/slow-disk.test.ts'],
  },
  {
    id: 'stalled-leaders-paxos-undecided-given-at-once',
    file: 'packages/paxos/src/follower/donate.ts',
    find: 'if (prev + entries.length <= r.decided)',
    replace: 'if (prev <= r.decided)',
    breaks: 'An answer with undecided entries waits for the disk.',
    killedBy: ['packages/paxos/test/catching-up.test.ts'],
  },
  {
    id: 'stalled-leaders-paxos-entries-overtake-transfer',
    file: 'packages/paxos/src/follower/donate.ts',
    find: 'if (r.transferring && r.durableSeq < r.promiseSeq)',
    replace: 'if (false)',
    breaks: 'Fetched entries do not make a transfer wait for the old lease.',
    killedBy: ['packages/paxos/test/slow-disk.test.ts'],
  },
]
