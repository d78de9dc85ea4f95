// Bugs in an operator's access to records, and in internal queries.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'store-records-etag',
    file: 'packages/runtime/src/program/store/records/record-admin.ts',
    find: 'etag !== etagOf(stored)',
    replace: 'false',
    breaks: 'An edit never overwrites a concurrent change.',
    killedBy: [
      { file: 'packages/cluster/test/store/record-access.test.ts', name: 'lose no update' },
    ],
  },
  {
    id: 'store-records-superseded',
    file: 'packages/cluster/src/store/records/backup-records.ts',
    find: 'hasEnded[count++] === true',
    replace: 'true',
    breaks: 'A superseded snapshot restores no record of a prefix.',
    killedBy: [
      { file: 'packages/cluster/test/store/record-access.test.ts', name: 'superseded snapshot' },
    ],
  },
  {
    id: 'store-records-internal-query',
    file: 'packages/cluster/src/store/remote/gateway.ts',
    find: 'if (!isFromHost)',
    replace: 'if (false)',
    breaks: 'An older executor does not expose an internal query.',
    killedBy: [
      {
        file: 'packages/cluster/test/store/record-access.test.ts',
        name: 'internal query is refused',
      },
    ],
  },
  {
    id: 'store-records-quota',
    file: 'packages/quorate/src/cli/stores/record-transfer.ts',
    find: 'bytes > 0',
    replace: 'false',
    breaks: 'An import that exceeds the quota writes nothing.',
    killedBy: [
      { file: 'packages/quorate/test/cli/store-records.test.ts', name: 'quota is too small' },
    ],
  },
  {
    id: 'store-records-sweep',
    file: 'packages/runtime/src/program/replica/program-replica.ts',
    find: 'this.#sweep.restart()',
    replace: '',
    breaks: 'An imported record of an older version is migrated.',
    killedBy: [
      {
        file: 'packages/quorate/test/cli/store-records.test.ts',
        name: 'migrated in the background',
      },
    ],
  },
]
