// Bugs that each break one documented promise of the storage on disk.

import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'documented-hosts-storage-fs-meta-keeps-oldest-votes',
    file: 'packages/storage-fs/src/log/meta-writer.ts',
    find: '[...this.#hardStates.values()].toReversed()',
    replace: '[...this.#hardStates.values()]',
    breaks:
      'With more groups than a slot holds, the newest hard states are the ones without a second copy.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/log/running.test.ts',
        name: 'has the newest vote first, also',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-snapshot-name-not-synced',
    file: 'packages/storage-fs/src/snapshots/snapshot-writer.ts',
    find: "{ op: 'syncDir', path: `${directory}/${SNAPSHOT_DIRECTORY}` }",
    replace: "{ op: 'syncDir', path: directory }",
    breaks:
      'The final name of a snapshot is not durable when the log records it, since the wrong directory is synced.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/space/collection.test.ts',
        name: 'restores no dropped group',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-start-removes-previous-snapshot',
    file: 'packages/storage-fs/src/snapshots/snapshot-sweep.ts',
    find: '![image.snapshot?.id, image.previous?.id].includes(id)',
    replace: 'id !== image.snapshot?.id',
    breaks: 'A start removes the older of the two snapshots of each group.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/lifecycle/lifecycle.test.ts',
        name: 'a start removes unfinished files and unused snapshots, and no other files',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-older-format-refused',
    file: 'packages/storage-fs/src/fs-storage.ts',
    find: 'found.format <= expected.format',
    replace: 'found.format === expected.format',
    breaks: 'A group that was written in an older format of its algorithm is refused.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/log/conformance.test.ts',
        name: 'fsStorage on a simulated file system: data of another algorithm, or of a newer format, is refused',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-lost-log-starts-empty',
    file: 'packages/storage-fs/src/recovery/recovery.ts',
    find: 'if (!used && seq === 0) return',
    replace: 'if (!used || seq === 0) return',
    breaks: 'A used directory whose log is gone starts as a new store if it has no snapshot.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/recovery/damage.test.ts',
        name: 'a log of 64 KiB refuses to open when a segment, the meta file or the whole log is gone',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-collection-forgets-empty-group',
    file: 'packages/storage-fs/src/log/collection.ts',
    find: 'told < limit || entries.length > 0',
    replace: '(told < limit && table.last >= table.first) || entries.length > 0',
    breaks: 'The state of a group without entries is not copied before its segment is removed.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/space/collection.test.ts',
        name: 'copies the records of idle groups',
      },
    ],
  },
]
