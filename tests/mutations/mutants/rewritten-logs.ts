// What a host believes about a log that a repair or a collection has rewritten.
import type { Mutant } from '../src/mutant.ts'

const storage = 'packages/storage-fs/src'
const logs = ['packages/storage-fs/test/rewritten-log.test.ts']
const traceless = [{ file: 'packages/storage-fs/test/salvage.test.ts', name: 'without a trace' }]
const hosts = (name: string) => [{ file: 'tests/integration/test/repaired-store.test.ts', name }]

export const mutants: readonly Mutant[] = [
  {
    id: 'rewritten-logs-epoch-after-the-end',
    file: `${storage}/groups/epoch-runs.ts`,
    find: 'this.#find(last) + 1',
    replace: 'this.#find(last) + 2',
    breaks:
      'A replica with unreadable entries knows the term of its last one, and votes for no older log.',
    killedBy: [...logs, ...hosts('votes for no log')],
  },
  {
    id: 'rewritten-logs-salvage-unmarked',
    file: `${storage}/repair/salvage.ts`,
    find: '  markRepaired(fs, directory)\n',
    replace: '',
    breaks: 'A salvage says that it may have dropped groups.',
    killedBy: logs,
  },
  {
    id: 'rewritten-logs-cut-unmarked',
    file: `${storage}/repair/cut.ts`,
    find: '    markRepaired(fs, directory)\n',
    replace: '',
    breaks: 'A cut says that it may have dropped groups.',
    killedBy: logs,
  },
  {
    id: 'rewritten-logs-dropped-group-returns',
    file: `${storage}/repair/salvage-scan.ts`,
    find: 'if (ids.has(identity.id)) byNumber.delete(number)',
    replace: 'if (ids.has(identity.id)) ids.delete(`${number}`)',
    breaks: 'A dropped group does not come back beside the one that has its id.',
    killedBy: logs,
  },
  {
    id: 'rewritten-logs-zeros-end-segment',
    file: `${storage}/repair/salvage-scan.ts`,
    find: '!isSealed : this.end < until',
    replace: '!isSealed : false',
    breaks: 'A salvage reports the frames that a finished segment lacks at its end.',
    killedBy: traceless,
  },
  {
    id: 'rewritten-logs-unsealed-is-complete',
    file: `${storage}/repair/salvage-scan.ts`,
    find: 'end === undefined ? !isSealed :',
    replace: 'end === undefined ? false :',
    breaks: 'A salvage reports a segment whose end neither a seal nor the next header shows.',
    killedBy: traceless,
  },
  {
    id: 'rewritten-logs-last-segment-not-missed',
    file: `${storage}/repair/salvage-scan.ts`,
    find: 'if (isSealed || durable > this.end)',
    replace: 'if (durable > this.end)',
    breaks: 'A salvage reports a lost last segment that the meta file does not reach into.',
    killedBy: traceless,
  },
  {
    id: 'rewritten-logs-lost-group-not-missed',
    file: `${storage}/recovery/lost-groups.ts`,
    find: 'position < start &&',
    replace: 'position > start &&',
    breaks: 'A log that has lost a group with its oldest segment is refused.',
    killedBy: ['packages/storage-fs/test/lost-groups.test.ts'],
  },
  {
    id: 'rewritten-logs-dropped-group-missed',
    file: `${storage}/recovery/lost-groups.ts`,
    find: ' && !dropped.has(group)',
    replace: ' && dropped.size >= 0',
    breaks: 'A log opens whose meta file still has a dropped group.',
    killedBy: ['packages/storage-fs/test/lost-groups.test.ts'],
  },
  {
    id: 'rewritten-logs-old-slot-trusted',
    file: `${storage}/recovery/lost-groups.ts`,
    find: 'meta.durable <= start',
    replace: 'meta.durable < 0',
    breaks: 'A log opens after the drop of a group was collected.',
    killedBy: ['packages/storage-fs/test/lost-groups.test.ts'],
  },
  {
    id: 'rewritten-logs-founded-again',
    file: 'packages/runtime/src/create-host.ts',
    find: '.some((id) => id !== this.id)',
    replace: '.every((id) => id !== this.id)',
    breaks: 'A host has no vote in a group that a repair has dropped.',
    killedBy: hosts('has no vote'),
  },
  {
    id: 'rewritten-logs-only-member-waits',
    file: 'packages/runtime/src/create-host.ts',
    find: '.some((id) => id !== this.id)',
    replace: '.some((id) => id === this.id)',
    breaks: 'A host on a repaired storage founds a group of which it is the only member.',
    killedBy: hosts('the only member'),
  },
  {
    id: 'rewritten-logs-split-waits',
    file: 'packages/kv/src/store/shard-replicas.ts',
    find: 'isNew: isSplitOff || rejoin',
    replace: 'isNew: rejoin',
    breaks: 'A host on a repaired storage founds a range that is split off afterwards.',
    killedBy: hosts('split off afterwards'),
  },
  {
    id: 'rewritten-logs-close-during-collection',
    file: `${storage}/log/journal.ts`,
    find: 'while (!this.idle && this.#failure === undefined)',
    replace: 'if (!this.idle && this.#failure === undefined)',
    breaks: 'A close waits for a collection that begins with the answer to the last write.',
    killedBy: ['packages/storage-fs/test/close-and-collect.test.ts'],
  },
  {
    id: 'rewritten-logs-compaction-before-oldest-entry',
    file: `${storage}/groups/group-image.ts`,
    find: 'this.epochs.reset(index - 1, 0)',
    replace: 'this.epochs.reset(index - 1, 0)\n      this.first = index',
    breaks: 'A start applies a compaction that ends before the first entry of the oldest segment.',
    killedBy: [{ file: 'packages/storage-fs/test/replay.test.ts', name: 'installs a snapshot' }],
  },
  {
    id: 'rewritten-logs-blank-last-segment',
    file: `${storage}/repair/salvage-scan.ts`,
    find: 'isSealed ?? wasSealed',
    replace: 'isSealed ?? (wasSealed && false)',
    breaks: 'A salvage reports a last segment of which neither the header nor a frame is left.',
    killedBy: [
      { file: 'packages/storage-fs/test/salvage.test.ts', name: 'is uncertain of a group' },
    ],
  },
  {
    id: 'rewritten-logs-failed-seal',
    file: `${storage}/log/journal.ts`,
    find: '      spare.file.close()\n',
    replace: '',
    breaks: 'A storage that fails to seal a segment closes the file of the next one.',
    killedBy: [{ file: 'packages/storage-fs/test/faults.test.ts', name: 'cannot be sealed' }],
  },
]
