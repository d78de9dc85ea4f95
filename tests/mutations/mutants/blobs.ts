// Wrong blob stores: blocks that are collected too early, acknowledged too early, or served unverified.
import type { Mutant } from '../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'blobs-unfenced-commit',
    file: 'packages/blobs/src/catalog/catalog.ts',
    find: '!record.pending.includes(blob.upload)',
    replace: 'false',
    breaks: 'A collected upload never commits.',
    killedBy: [{ file: 'packages/blobs/test/collection.test.ts', name: 'fences an upload' }],
  },
  {
    id: 'blobs-pending-collected',
    file: 'packages/blobs/src/maintenance/collect.ts',
    find: ' && !pending.includes(upload)',
    replace: '',
    breaks: 'References are deleted only after their upload is fenced.',
    killedBy: [{ file: 'packages/blobs/test/collection.test.ts', name: 'spares a pending' }],
  },
  {
    id: 'blobs-lease-not-renewed',
    file: 'packages/blobs/src/upload.ts',
    find: 'await catalog.renew(upload, signal).catch(() => {})',
    replace: '',
    breaks: 'An upload may take any time.',
    killedBy: [{ file: 'packages/blobs/test/collection.test.ts', name: 'many leases' }],
  },
  {
    id: 'blobs-deletion-not-cancelled',
    file: 'packages/blobs/src/blocks/local-blocks.ts',
    find: 'if (!this.#deleting.has(hash)) return false',
    replace: '',
    breaks: 'A confirmed replica is not deleted.',
    killedBy: [{ file: 'packages/blobs/test/collection.test.ts', name: 'each take the other' }],
  },
  {
    id: 'blobs-stale-scan',
    file: 'packages/blobs/src/maintenance/reconcile.ts',
    find: 'if (await catalog.isReferenced(hash, signal)) return false',
    replace: '',
    breaks: 'A block that is uploaded during a pass is kept.',
    killedBy: [{ file: 'packages/blobs/test/collection.test.ts', name: 'uploaded again' }],
  },
  {
    id: 'blobs-unsynced-rename',
    file: 'packages/blobs/src/blocks/directory.ts',
    find: 'await files.syncDirectory(dirname(path))',
    replace: '',
    breaks: 'An acknowledged block survives a power loss.',
    killedBy: [{ file: 'packages/blobs/test/repair.test.ts', name: 'nothing unsynced' }],
  },
  {
    id: 'blobs-unverified-read',
    file: 'packages/blobs/src/blocks/verified.ts',
    find: "digest.digest('hex') !== hash",
    replace: 'false',
    breaks: 'Damaged bytes are never served.',
    killedBy: [{ file: 'packages/blobs/test/repair.test.ts', name: 'reads around damage' }],
  },
  {
    id: 'blobs-one-zone',
    file: 'packages/blobs/src/catalog/layout.ts',
    find: 'Math.min(2, count,',
    replace: 'Math.min(1, count,',
    breaks: 'An acknowledged block is in two zones.',
    killedBy: [{ file: 'packages/blobs/test/repair.test.ts', name: 'only one zone' }],
  },
]
