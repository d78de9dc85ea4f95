// Bugs of topics on disk: records that are repeated or lost.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'log-repeated-append',
    file: 'packages/log/src/disk/partition-state.ts',
    find: 'sequence <= last.sequence',
    replace: 'sequence < last.sequence',
    breaks: 'A retry adds no record.',
    killedBy: [{ file: 'packages/log/test/crashes.test.ts', name: 'on raft loses' }],
  },
  {
    id: 'log-stale-commit',
    file: 'packages/log/src/disk/partition-state.ts',
    find: ' || group.fence !== command.fence',
    replace: '',
    breaks: 'Only the current owner commits.',
    killedBy: [{ file: 'packages/log/test/machine.test.ts', name: 'earlier owner' }],
  },
  {
    id: 'log-unsynced-segment',
    file: 'packages/log/src/disk/segment-writer.ts',
    find: 'await this.#file?.sync()',
    replace: '',
    breaks: 'A manifest names only durable bytes.',
    killedBy: [{ file: 'packages/log/test/machine.test.ts', name: 'crash at every step' }],
  },
  {
    id: 'log-unsynced-name',
    file: 'packages/log/src/disk/files.ts',
    find: 'await files.syncDirectory(directory)\n  await files.rename',
    replace: 'await files.rename',
    breaks: 'A manifest names only durable files.',
    killedBy: [{ file: 'packages/log/test/machine.test.ts', name: 'crash at every step' }],
  },
  {
    id: 'log-unpinned',
    file: 'packages/log/src/disk/segments.ts',
    find: 'this.#pins.add(pin)',
    replace: '',
    breaks: 'Retention deletes no file that is being read.',
    killedBy: [{ file: 'packages/log/test/machine.test.ts', name: 'files of a snapshot' }],
  },
  {
    id: 'log-stale-compaction',
    file: 'packages/log/src/disk/partition-machine.ts',
    find: 'if (this.state !== state) return',
    replace: '',
    breaks: 'A compaction never replaces restored segments.',
    killedBy: [{ file: 'packages/log/test/machine.test.ts', name: 'a restore has overtaken' }],
  },
  {
    id: 'log-early-tombstone',
    file: 'packages/log/src/disk/compaction.ts',
    find: 'offset < expired',
    replace: 'offset < end',
    breaks: 'A tombstone stays for its time.',
    killedBy: [{ file: 'packages/log/test/topics.test.ts', name: 'keeps tombstones' }],
  },
  {
    id: 'log-quota-without-code',
    file: 'packages/log/src/disk/node-files.ts',
    find: "'ENOSPC', 'EDQUOT'",
    replace: "'ENOSPC'",
    breaks: 'A full quota is reported as a lack of space.',
    killedBy: [{ file: 'packages/log/test/opening.test.ts', name: 'full quota' }],
  },
]
