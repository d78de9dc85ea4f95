// A leader of Paxos that decides with fewer voters than an election needs.
import type { Mutant } from '../../src/mutant.ts'

const file = 'packages/paxos/src/extensions/leadership-transfer.ts'
const killer = (name: string): Mutant['killedBy'] => [
  { file: 'packages/paxos/test/membership/flexible-quorums.test.ts', name },
]

export const mutants: readonly Mutant[] = [
  {
    id: 'flexible-quorums-readmission-blocks-changes',
    file: 'packages/paxos/src/leader/membership.ts',
    find: 'r.change?.id !== undefined',
    replace: 'r.change !== undefined',
    breaks: 'Voters that are down can be replaced while a readmission waits for them.',
    killedBy: killer('a crashed voter can be replaced'),
  },
  {
    id: 'flexible-quorums-transfer-without-quorum',
    file,
    find: ' && canElect(r)',
    replace: '',
    breaks: 'A leader interrupts no writes for a transfer while no other voter can be elected.',
    killedBy: killer('no automatic transfer'),
  },
  {
    id: 'flexible-quorums-transfer-counts-empty-voter',
    file,
    find: '!r.progress.get(id)?.hasLostState &&',
    replace: '',
    breaks: 'A leader stays if an election would need a voter that has lost its disk.',
    killedBy: killer('has lost its disk'),
  },
  {
    id: 'flexible-quorums-transfer-needs-own-links',
    file,
    find: ' || p.starved.includes(id)',
    replace: '',
    breaks: 'Leadership moves to a voter that reaches a quorum which the leader does not.',
    killedBy: killer('a leader transfers leadership to a voter'),
  },
  {
    id: 'flexible-quorums-target-asked-without-quorum',
    file,
    find: 'r.options.quorums === undefined || canElect(r)',
    replace: 'r.now >= 0 || canElect(r)',
    breaks: 'Neither a request nor a stalled disk ends a leadership that no other can follow.',
    killedBy: ['packages/paxos/test/membership/flexible-quorums.test.ts'],
  },
  {
    id: 'flexible-quorums-links-counted-together',
    file,
    find: 'canPromise(id, p))',
    replace: 'up.some((each) => canPromise(id, each) || canPromise(id, p)))',
    breaks: 'A leader stays if no single voter reaches enough others to be elected.',
    killedBy: killer('several voters together'),
  },
  {
    id: 'flexible-quorums-campaign-without-accept-quorum',
    file: 'packages/paxos/src/state/quorums.ts',
    find: 'Math.max(prepareQuorum(voters, options), acceptQuorum(voters, options))',
    replace: 'prepareQuorum(voters, options)',
    breaks: 'One voter that reaches both quorums is enough for the group to decide.',
    killedBy: killer('the only voter that is connected to an accept'),
  },
]
