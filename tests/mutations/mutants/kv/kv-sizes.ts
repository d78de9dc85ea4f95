// States and answers of a store that are too large to be restored or sent, and histories that copy too much.
import type { Mutant } from '../../src/mutant.ts'

const answers = ['packages/kv/test/protocol/large-answers.test.ts']
const changes = ['packages/kv/test/watch/large-changes.test.ts']
const history = [{ file: 'packages/kv/test/watch/long-history.test.ts', name: 'copies no values' }]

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
  {
    id: 'kv-sizes-history-copies-values',
    file: 'packages/kv/src/machine/history.ts',
    find: 'if (bytes > this.#limits.bytesMax)',
    replace: 'if (bytes > Infinity)',
    breaks: 'The history copies no more values than it holds.',
    killedBy: history,
  },
  {
    id: 'kv-sizes-history-copies-removed',
    file: 'packages/kv/src/machine/history.ts',
    find: 'oldBytes > this.#limits.bytesMax',
    replace: 'oldBytes > Infinity',
    breaks: 'The history copies no more removed values than it holds.',
    killedBy: history,
  },
  {
    id: 'kv-sizes-page-refused-too-soon',
    file: 'packages/kv/src/protocol/watch-page.ts',
    find: 'reply.body.length + REPLY_OVERHEAD_BYTES <= frameBytesMax',
    replace: 'reply.body.length + REPLY_OVERHEAD_BYTES <= frameBytesMax / 4',
    breaks: 'A watch gets all changes that fit into a frame.',
    killedBy: changes,
  },
  {
    id: 'kv-sizes-page-above-a-frame',
    file: 'packages/kv/src/replica/store.ts',
    find: 'Math.floor(host.limits.frameBytesMax / 2)',
    replace: 'Infinity',
    breaks: 'Scans, splits and backups work with small frames.',
    killedBy: [{ file: 'packages/kv/test/protocol/pages-between-hosts.test.ts', name: 'a backup' }],
  },
]
