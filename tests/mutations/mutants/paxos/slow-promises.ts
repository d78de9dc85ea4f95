// Promises of Paxos that fill a slow line with copies of entries.
import type { Mutant } from '../../src/mutant.ts'

const killedBy = ['packages/paxos/test/replication/slow-line.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'slow-promises-entries-repeated',
    file: 'packages/paxos/src/follower/promise.ts',
    find: 'isRepeated ? undefined : m',
    replace: 'm',
    breaks: 'A repeated promise has no entries.',
    killedBy,
  },
  {
    id: 'slow-promises-same-proposer-again',
    file: 'packages/paxos/src/election.ts',
    find: 'r.now < r.yieldsUntil',
    replace: 'r.now < 0',
    breaks: 'A voter that cannot adopt a log in time lets another one lead.',
    killedBy,
  },
  {
    id: 'slow-promises-entries-forgotten',
    file: 'packages/paxos/src/promises.ts',
    find: '(r.promises.get(from)?.entries.length ?? 0) === 0',
    replace: 'r.now >= 0',
    breaks: 'A repeated promise costs no further round trip.',
    killedBy,
  },
  {
    id: 'slow-promises-each-restarts-stream',
    file: 'packages/paxos/src/leader/replication.ts',
    find: 'p.hasResentAfter(m.length)',
    replace: 'r.now < 0',
    breaks: 'One lost message causes one repetition of the later ones.',
    killedBy,
  },
]
