// Bugs in the requests that starting watches share.
import type { Mutant } from '../../src/mutant.ts'

const REVISIONS = 'packages/kv/src/operations/watch-revisions.ts'
const TESTS = 'packages/kv/test/watch/watch-revisions.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'watch-starts-no-own-request',
    file: REVISIONS,
    find: 'at === turn % shards.length',
    replace: 'at === -turn - 1',
    breaks: 'The permission of each watch is checked.',
    killedBy: [{ file: TESTS, name: 'of its own' }],
  },
  {
    id: 'watch-starts-early',
    file: REVISIONS,
    find: 'if (--left > 0) return',
    replace: 'if (--left > 1) return',
    breaks: 'A watch starts only with the revisions of all shards.',
    killedBy: [{ file: TESTS, name: 'after the last' }],
  },
  {
    id: 'watch-starts-no-shards',
    file: REVISIONS,
    find: '    if (left === 0) return resolve(revisions)\n',
    replace: '',
    breaks: 'A watch of no shards does not wait.',
    killedBy: [{ file: TESTS, name: 'no shards' }],
  },
  {
    id: 'watch-starts-join-sent',
    file: REVISIONS,
    find: '    unsent.delete(shard)\n',
    replace: '',
    breaks: 'A watch reports no write from before its creation.',
    killedBy: [{ file: TESTS, name: 'was sent' }],
  },
  {
    id: 'watch-starts-shared-refusal',
    file: REVISIONS,
    find: '!isOwn || start === first',
    replace: 'true || start === first',
    breaks: 'The abort or the missing permission of one watch fails no other.',
    killedBy: [{ file: TESTS, name: 'only its own' }],
  },
  {
    id: 'watch-starts-error-retried',
    file: REVISIONS,
    find: '!isOwn || start === first',
    replace: 'start === first',
    breaks: 'Other errors fail all watches of a request.',
    killedBy: [{ file: TESTS, name: 'any other error' }],
  },
  {
    id: 'watch-starts-abort-ignored',
    file: REVISIONS,
    find: '    if (signal !== undefined) onAbort(signal, abort)\n',
    replace: '',
    breaks: 'A watch ends at its abort.',
    killedBy: [{ file: TESTS, name: 'ends at its abort' }],
  },
  {
    id: 'watch-starts-reason-lost',
    file: 'packages/kv/src/operations/watch.ts',
    find: 'parent?.aborted === true ? parent.reason : ENDED',
    replace: 'ENDED',
    breaks: 'The reason of an abort is the cause of the error.',
    killedBy: [{ file: TESTS, name: 'as its cause' }],
  },
]
