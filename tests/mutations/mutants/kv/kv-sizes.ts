// States of a store that are too large to be restored.
import type { Mutant } from '../../src/mutant.ts'

const answers = ['packages/kv/test/protocol/large-answers.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-sizes-rewrite-not-counted',
    file: 'packages/kv/src/machine/answer-size.ts',
    find: 'exceeds(body, () => 0, true)',
    replace: 'exceeds(body, () => 0, false)',
    breaks: 'No transaction is proposed that reads more of its own values than an answer holds.',
    killedBy: answers,
  },
  {
    id: 'kv-sizes-rewrite-counted-in-log',
    file: 'packages/kv/src/machine/answer-size.ts',
    find: 'exceeds(body, storedBytes, false)',
    replace: 'exceeds(body, storedBytes, true)',
    breaks: 'A log is applied as the release that wrote it has applied it.',
    killedBy: answers,
  },
  {
    id: 'kv-sizes-long-answer-not-restored',
    file: 'packages/kv/src/machine/snapshot.ts',
    find: 'BLOCK_MAX + kvLimits.sessionsBytesMax',
    replace: 'BLOCK_MAX',
    breaks: 'A snapshot with a long answer of a session can be restored.',
    killedBy: answers,
  },
]
