// States and answers of a store that cannot be restored or sent, and a map that options override.
import type { Mutant } from '../src/mutant.ts'

const answers = ['packages/kv/test/large-answers.test.ts']
const changes = ['packages/kv/test/large-changes.test.ts']
const history = [{ file: 'packages/kv/test/long-history.test.ts', name: 'copies no values' }]
const founding = [{ file: 'packages/kv/test/placement/founding.test.ts', name: 'version' }]

export const mutants: readonly Mutant[] = [
  {
    id: 'store-rewrite-not-counted',
    file: 'packages/kv/src/machine/answer-size.ts',
    find: 'exceeds(body, () => 0, true)',
    replace: 'exceeds(body, () => 0, false)',
    breaks: 'No transaction is proposed that reads more of its own values than an answer holds.',
    killedBy: answers,
  },
  {
    id: 'store-rewrite-counted-in-log',
    file: 'packages/kv/src/machine/answer-size.ts',
    find: 'exceeds(body, storedBytes, false)',
    replace: 'exceeds(body, storedBytes, true)',
    breaks: 'A log is applied as the release that wrote it has applied it.',
    killedBy: answers,
  },
  {
    id: 'store-long-answer-not-restored',
    file: 'packages/kv/src/machine/snapshot.ts',
    find: 'BLOCK_MAX + kvLimits.sessionsBytesMax',
    replace: 'BLOCK_MAX',
    breaks: 'A snapshot with a long answer of a session can be restored.',
    killedBy: answers,
  },
  {
    id: 'store-map-snapshot-late',
    file: 'packages/kv/src/placement/shard-map-machine.ts',
    find: '  snapshot(): Iterable<Uint8Array> {',
    replace:
      '  *snapshot(): Iterable<Uint8Array> {\n    yield* this.chunks()\n  }\n\n  chunks(): Iterable<Uint8Array> {',
    breaks: 'A snapshot of the map has no entries that are applied after its index.',
    killedBy: ['packages/kv/test/placement/map-snapshot.test.ts'],
  },
  {
    id: 'store-history-copies-values',
    file: 'packages/kv/src/machine/history.ts',
    find: 'if (bytesBefore - bytes > limits.bytesMax)',
    replace: 'if (bytesBefore - bytes > Infinity)',
    breaks: 'The history copies no more values than it holds.',
    killedBy: history,
  },
  {
    id: 'store-history-copies-removed',
    file: 'packages/kv/src/machine/history.ts',
    find: 'oldBytesBefore - oldBytes > limits.bytesMax',
    replace: 'oldBytesBefore - oldBytes > Infinity',
    breaks: 'The history copies no more removed values than it holds.',
    killedBy: history,
  },
  {
    id: 'store-version-of-options-wins',
    file: 'packages/kv/src/placement/reconciler.ts',
    find: '(isOlder && this.#placement !== initial)',
    replace: '(isOlder && placement !== initial)',
    breaks: 'The map of a store replaces a partitioner of any version.',
    killedBy: founding,
  },
  {
    id: 'store-routes-of-options-win',
    file: 'packages/kv/src/store/create-kv.ts',
    find: 'Math.min(1, partitioner.version)',
    replace: 'partitioner.version',
    breaks: 'The map of a store replaces the routes of a partitioner of any version.',
    killedBy: founding,
  },
  {
    id: 'store-page-refused-too-soon',
    file: 'packages/kv/src/store/watch-page.ts',
    find: 'reply.body.length + REPLY_OVERHEAD_BYTES <= frameBytesMax',
    replace: 'reply.body.length + REPLY_OVERHEAD_BYTES <= frameBytesMax / 4',
    breaks: 'A watch gets all changes that fit into a frame.',
    killedBy: changes,
  },
  {
    id: 'store-states-numbered-by-seed',
    file: 'packages/kv/src/backup/captures.ts',
    find: 'host.random.fork(label)',
    replace: 'host.random.fork(label.slice(0, 11))',
    breaks: 'A backup never continues in the state of another after a restart with the same seed.',
    killedBy: ['packages/kv/test/backup/captures.test.ts'],
  },
]
