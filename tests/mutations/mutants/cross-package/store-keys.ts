// Bugs in the subscriptions, listings and restores of stores with `perKey`.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'store-keys-all-run-again',
    file: 'packages/cluster/src/store/queries/revision-waits.ts',
    find: 'this.#keys?.since(known)',
    replace: 'undefined',
    breaks: 'Only the subscriptions of changed keys run again.',
    killedBy: [{ file: 'packages/cluster/test/store/keys.test.ts', name: 'only changed keys' }],
  },
  {
    id: 'store-keys-foreign-cursor',
    file: 'packages/cluster/src/store/queries/key-changes.ts',
    find: 'id === this.#id && ',
    replace: '',
    breaks: 'All subscriptions run again after a snapshot.',
    killedBy: [
      { file: 'packages/cluster/test/store/key-indexes.test.ts', name: 'a cursor yields' },
    ],
  },
  {
    id: 'store-keys-empty-chunk',
    file: 'packages/cluster/src/store/keys/sorted-keys.ts',
    find: 'chunk.length === 1',
    replace: 'false',
    breaks: 'Keys stay in order after many are deleted.',
    killedBy: [{ file: 'packages/cluster/test/store/key-indexes.test.ts', name: 'sorted keys' }],
  },
  {
    id: 'store-keys-page-skips',
    file: 'packages/cluster/src/store/keys/store-keys.ts',
    find: 'key <= (end ?? key)',
    replace: 'true',
    breaks: 'A listing skips no key of a shard whose page ended early.',
    killedBy: [{ file: 'packages/cluster/test/store/keys.test.ts', name: 'pages of any size' }],
  },
  {
    id: 'store-keys-restore-over-quota',
    file: 'packages/runtime/src/program/store/records/repartition.ts',
    find: 'this.sizes = this.#sizes',
    replace: '',
    breaks: 'A restore into other shards checks the quota.',
    killedBy: [{ file: 'packages/cluster/test/store/keys.test.ts', name: 'a backup restores' }],
  },
  {
    id: 'store-keys-superseded-snapshot',
    file: 'packages/cluster/src/store/section-import.ts',
    find: 'upload.undo()',
    replace: 'upload.keep()',
    breaks: 'A superseded snapshot restores no key.',
    killedBy: [{ file: 'packages/cluster/test/store/keys.test.ts', name: 'omits a superseded' }],
  },
  {
    id: 'store-keys-call-without-key',
    file: 'packages/quorate/src/client/untyped-calls.ts',
    find: 'client.at(shard, key,',
    replace: 'client.at(shard, undefined,',
    breaks: 'HTTP and the CLI send the key.',
    killedBy: [{ file: 'packages/quorate/test/cli/store-keys.test.ts', name: 'the same record' }],
  },
]
