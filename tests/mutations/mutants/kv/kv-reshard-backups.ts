// Bugs of backups and restores during a reshard.
import type { Mutant } from '../../src/mutant.ts'

const TESTS = 'packages/kv/test/backup/reshard.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-reshard-backups-seal-after-capture',
    file: 'packages/kv/src/backup/cut.ts',
    find: 'if (maySeal && !(await hasKeys(',
    replace: 'if (maySeal && router.ranged && !(await hasKeys(',
    breaks:
      'A backup has a write, but lacks an earlier one that went to the successor of a captured shard.',
    killedBy: [{ file: TESTS, name: 'between two captures' }],
  },
  {
    id: 'kv-reshard-backups-fence-after-seal',
    file: 'packages/kv/src/backup/fence-shards.ts',
    find: 'if (range === undefined) await untilKeysAreServed(',
    replace: 'if (range === undefined && router.ranged) await untilKeysAreServed(',
    breaks:
      'A restore fences a sealed shard instead of its successors, so versions are issued twice.',
    killedBy: [{ file: TESTS, name: 'raises the versions' }],
  },
]
