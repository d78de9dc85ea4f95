// Replicas of Paxos that fetch decided entries over a slow line.
import type { Mutant } from '../src/mutant.ts'

const killedBy = ['packages/paxos/test/slow-line.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'slow-pulls-fixed-wait',
    file: 'packages/paxos/src/follower/pull.ts',
    find: 'Math.max(3 * beat, r.pulling.backoffMs)',
    replace: '3 * beat',
    breaks: 'A replica behind a slow line catches up.',
    killedBy,
  },
  {
    id: 'slow-pulls-copy-is-a-failure',
    file: 'packages/paxos/src/arrivals.ts',
    find: '  if (!helped && m.entries.length > 0 && m.prev + 1 < stretch.next) return\n',
    replace: '',
    breaks: 'A second answer to a repeated request causes no further request.',
    killedBy,
  },
  {
    id: 'slow-pulls-wait-never-shrinks',
    file: 'packages/paxos/src/follower/pull.ts',
    find: '  pulling.backoffMs = Math.min(pulling.backoffMs, 8 * (r.now - stretch.since))\n',
    replace: '',
    breaks: 'A lost request on a fast line is repeated soon, whatever was lost before.',
    killedBy,
  },
  {
    id: 'slow-pulls-wait-outlasts-outage',
    file: 'packages/paxos/src/core.ts',
    find: '  if (r.pulling !== undefined) r.pulling.backoffMs = 0\n',
    replace: '',
    breaks: 'A replica continues to catch up as soon as it is connected again.',
    killedBy,
  },
]
