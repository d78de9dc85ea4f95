// Bugs of the consensus cores that the tests of the key-value store must find.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-raft-sleeps-through-a-write',
    file: 'packages/raft/src/leader/propose.ts',
    find: '    wakeFollower(r)\n',
    replace: '    if (r.now < 0) wakeFollower(r)\n',
    breaks: 'A write at a follower finds out that the leader of a sleeping group is gone.',
    killedBy: [
      {
        file: 'packages/raft/test/replication/sleeping.test.ts',
        name: 'a write at a follower triggers an election if the leader',
      },
    ],
  },
  {
    id: 'kv-paxos-sleeps-through-a-write',
    file: 'packages/paxos/src/leader/propose.ts',
    find: '    wakeFollower(r)\n',
    replace: '    if (r.now < 0) wakeFollower(r)\n',
    breaks: 'A write at a follower finds out that the leader of a sleeping group is gone.',
    killedBy: [
      {
        file: 'packages/paxos/test/scenarios/scenarios.test.ts',
        name: 'a write at a follower triggers an election',
      },
    ],
  },
  {
    id: 'kv-sleepers-count-as-gone',
    file: 'packages/raft/src/state/status.ts',
    find: 'active: r.hibernating || p.heardAt > since',
    replace: 'active: p.heardAt > since',
    breaks: 'No replica is reported missing because a group sleeps.',
    killedBy: [
      {
        file: 'packages/raft/test/replication/sleeping.test.ts',
        name: 'a hibernating leader reports its peers as active, even after',
      },
    ],
  },
  {
    id: 'kv-lost-asleep-for-long',
    file: 'packages/raft/src/core.ts',
    find: 'if (peer === r.leader) wakeFollower(r)',
    replace: 'if (peer === r.leader && r.now < 0) wakeFollower(r)',
    also: [
      {
        file: 'packages/raft/src/leader/propose.ts',
        find: '    wakeFollower(r)\n',
        replace: '    if (r.now < 0) wakeFollower(r)\n',
      },
    ],
    breaks: 'A store whose groups sleep takes writes soon after it has lost a host.',
    killedBy: [
      {
        file: 'tests/integration/test/simulation/store/raft.test.ts',
        name: 'keeps its promises while shards move and hosts come and go',
        env: { SIM_KV_SEEDS: '40' },
      },
    ],
  },
]
