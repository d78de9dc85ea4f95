// Automatic leadership transfers where links have failed.
import type { Mutant } from '../src/mutant.ts'

const file = 'packages/core/src/algorithm/transfer.ts'
const pauses = [{ file: 'packages/raft/test/changes.test.ts', name: 'pauses after each failure' }]
const killer = (name: string) => [{ file: 'packages/raft/test/connectivity.test.ts', name }]

export const mutants: readonly Mutant[] = [
  {
    id: 'automatic-transfers-no-pause',
    file,
    find: 'r.priorityPause = { ms, until: r.now + ms }',
    replace: 'r.priorityPause = { ms, until: r.now }',
    breaks: 'A preferred voter that reaches no quorum seldom interrupts the leader.',
    killedBy: killer('less and less often'),
  },
  {
    id: 'automatic-transfers-unwilling-leader-waits',
    file,
    find: ' && this.#rules.ownPriority(r) > 0) return undefined',
    replace: ') return undefined',
    breaks: 'A leader that should not lead repeats its transfer after ten election timeouts.',
    killedBy: pauses,
  },
  {
    id: 'automatic-transfers-leadership-alternates',
    file,
    find: ' && (r.leaderlessAt?.size ?? 0) === 0',
    replace: '',
    breaks: 'Priority and connectivity seldom transfer leadership in turn.',
    killedBy: killer('more and more rarely'),
  },
  {
    id: 'automatic-transfers-pause-after-success',
    file,
    find: '{ ...r.priorityPause, tookOver: true }',
    replace: '{ ...r.priorityPause }',
    breaks: 'Leadership returns to a preferred voter soon after a requested transfer.',
    killedBy: killer('without a pause'),
  },
  {
    id: 'automatic-transfers-need-commit',
    file: 'packages/raft/src/leader/tick.ts',
    find: ' || !canCommit(r)) transfer',
    replace: ') transfer',
    breaks: 'A new leader that reaches too few zones transfers leadership.',
    killedBy: killer('too few zones'),
  },
]
