// Wrong answers to membership changes and to reads with a bound, and faults that show only with options.
import type { Mutant } from '../../src/mutant.ts'

const simulated = (name: string) => ({
  file: 'tests/integration/test/simulation/hosts/options.test.ts',
  name,
  env: { SIM_MINIMISE: '0' },
})

export const mutants: readonly Mutant[] = [
  {
    id: 'outcomes-later-members',
    file: 'packages/paxos/src/follower/become-follower.ts',
    find: 'r.out.complete(change.id, change.target)',
    replace: 'r.out.complete(change.id)',
    breaks: 'A membership change resolves with its own members.',
    killedBy: ['packages/paxos/test/membership/change-outcome.test.ts'],
  },
  {
    id: 'outcomes-complete-while-joint',
    file: 'packages/raft/src/leader/membership.ts',
    find: `      r.mark('raft/membership/leave-joint')`,
    replace: `      if (change !== undefined) r.out.complete(change.id)`,
    breaks: 'A membership change resolves only once it is final.',
    killedBy: [simulated('raft keeps its promises in groups of commit slack\\.')],
  },
  {
    id: 'outcomes-always-fresh',
    file: 'packages/raft/src/extensions/bounded-staleness.ts',
    find: 'r.now - r.fresh.at',
    replace: '(r.now - r.fresh.at) / 10',
    breaks: 'A read with `maxStalenessMs` returns no older state.',
    killedBy: [simulated('raft keeps its promises in groups of majorities\\.')],
  },
  {
    id: 'outcomes-slack-without-larger-elections',
    file: 'packages/raft/src/state/quorums.ts',
    find: 'Math.max(majority(voters), voters + 1 - commitQuorum(voters, options))',
    replace: 'Math.min(majority(voters), voters + 1 - commitQuorum(voters, options))',
    breaks: 'Every quorum that elects meets every quorum that commits.',
    killedBy: [simulated('raft keeps its promises in groups of commit slack\\.')],
  },
]
