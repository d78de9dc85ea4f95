// What a host believes about a log that a repair or a collection has rewritten.
import type { Mutant } from '../../src/mutant.ts'

const storage = 'packages/storage-fs/src'
const logs = ['packages/storage-fs/test/log/rewritten-log.test.ts']
const traceless = [
  {
    file: 'packages/storage-fs/test/repair/salvage.test.ts',
    name: 'a salvage of a store with missing frames',
  },
]
const hosts = (name: string) => [
  { file: 'tests/integration/test/recovery/repaired-store.test.ts', name },
]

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
    find: '  markRepaired(fs, directory, scan.uncertain())\n',
    replace: '',
    breaks: 'A salvage says that it may have dropped groups.',
    killedBy: logs,
  },
  {
    id: 'rewritten-logs-cut-unmarked',
    file: `${storage}/repair/cut.ts`,
    find: '    markCut(fs, directory)\n',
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
    find: 'if (isSealed || mayBeShort)',
    replace: 'if (mayBeShort)',
    breaks: 'A salvage reports a lost last segment that the meta file does not reach into.',
    killedBy: traceless,
  },
  {
    id: 'rewritten-logs-lost-group-not-missed',
    file: `${storage}/recovery/lost-groups.ts`,
    find: 'position < start &&',
    replace: 'position > start &&',
    breaks: 'A log that has lost a group with its oldest segment is refused.',
    killedBy: ['packages/storage-fs/test/recovery/lost-groups.test.ts'],
  },
  {
    id: 'rewritten-logs-dropped-group-missed',
    file: `${storage}/recovery/lost-groups.ts`,
    find: ' && !dropped.has(group)',
    replace: ' && dropped.size >= 0',
    breaks: 'A log opens whose meta file still has a dropped group.',
    killedBy: ['packages/storage-fs/test/recovery/lost-groups.test.ts'],
  },
  {
    id: 'rewritten-logs-old-slot-trusted',
    file: `${storage}/recovery/lost-groups.ts`,
    find: 'meta.durable <= start',
    replace: 'meta.durable < 0',
    breaks: 'A log opens after the drop of a group was collected.',
    killedBy: ['packages/storage-fs/test/recovery/lost-groups.test.ts'],
  },
  {
    id: 'rewritten-logs-close-during-collection',
    file: `${storage}/log/journal.ts`,
    find: 'while (!this.idle && this.#failure === undefined)',
    replace: 'if (!this.idle && this.#failure === undefined)',
    breaks: 'A close waits for a collection that begins with the answer to the last write.',
    killedBy: ['packages/storage-fs/test/lifecycle/close-and-collect.test.ts'],
  },
  {
    id: 'rewritten-logs-compaction-before-oldest-entry',
    file: `${storage}/groups/group-image.ts`,
    find: 'this.epochs.reset(index - 1, 0)',
    replace: 'this.epochs.reset(index - 1, 0)\n      this.first = index',
    breaks: 'A start applies a compaction that ends before the first entry of the oldest segment.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/recovery/replay.test.ts',
        name: 'recovery replays the installation',
      },
    ],
  },
  {
    id: 'rewritten-logs-blank-last-segment',
    file: `${storage}/repair/salvage-scan.ts`,
    find: 'isSealed ?? wasSealed',
    replace: 'isSealed ?? (wasSealed && false)',
    breaks: 'A salvage reports a last segment of which neither the header nor a frame is left.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/repair/salvage.test.ts',
        name: 'reports a group as uncertain if its last',
      },
    ],
  },
  {
    id: 'rewritten-logs-failed-seal',
    file: `${storage}/log/segment-chain.ts`,
    find: '      spare.file.close()\n',
    replace: '',
    breaks: 'A storage that fails to seal a segment closes the file of the next one.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/faults/faults.test.ts',
        name: 'a storage closes all its files',
      },
    ],
  },
  {
    id: 'rewritten-logs-start-without-first-frame',
    file: `${storage}/repair/salvage.ts`,
    find: '  if (first !== undefined) return first.durable\n',
    replace: '',
    breaks: 'A salvage takes the position of a segment without a header from its first frame.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/repair/salvage.test.ts',
        name: 'the last segment has lost its end',
      },
    ],
  },
  {
    id: 'rewritten-logs-start-without-seal',
    file: `${storage}/repair/salvage.ts`,
    find: '(frame.flags & FLAG_SEAL) !== 0',
    replace: '(frame.flags & FLAG_SEAL) < 0',
    breaks: 'A salvage takes the position of a segment without a header from the seal before it.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/repair/salvage.test.ts',
        name: 'the last segment has lost its end',
      },
    ],
  },
  {
    id: 'rewritten-logs-spare-closed-twice',
    file: `${storage}/log/spare-segments.ts`,
    find: '    this.#building = undefined\n    const spare = await building\n',
    replace: '    const spare = await building\n    this.#building = undefined\n',
    breaks: 'An aborted close leaves a spare segment to the change of segments that waits for it.',
    killedBy: ['packages/storage-fs/test/lifecycle/aborted-close.test.ts'],
  },
  {
    id: 'rewritten-logs-segment-after-close',
    file: `${storage}/log/segment-chain.ts`,
    find: '      if (this.#writer.failure !== undefined) throw this.#writer.failure\n',
    replace: '',
    breaks: 'A change of segments that ends after an aborted close leaves no file open.',
    killedBy: ['packages/storage-fs/test/lifecycle/aborted-close.test.ts'],
  },
  {
    id: 'rewritten-logs-snapshot-at-same-index',
    file: `${storage}/log/fs-log.ts`,
    find: 'each.index >= index',
    replace: 'each.index > index',
    breaks: 'A finished snapshot keeps its file while another at the same index comes into force.',
    killedBy: [
      { file: 'packages/storage-fs/test/snapshots/snapshot-files.test.ts', name: 'same index' },
    ],
  },
  {
    id: 'rewritten-logs-guessed-start-trusted',
    file: `${storage}/repair/salvage-scan.ts`,
    find: 'segments.some(({ isGuessed }) => isGuessed)',
    replace: 'false',
    breaks: 'A salvage is uncertain of every group where the position of a segment is an estimate.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/repair/salvage.test.ts',
        name: 'the last segment has lost its end',
      },
    ],
  },
  {
    id: 'rewritten-logs-older-vote-from-meta',
    file: `${storage}/repair/salvage-scan.ts`,
    find: 'this.#hardStateFrom.get(number) ?? -1',
    replace: '-1',
    breaks: 'A salvage keeps a readable vote that is newer than the one in the meta file.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/repair/salvage.test.ts',
        name: 'newer vote, cast',
      },
    ],
  },
  {
    id: 'rewritten-logs-fallback-with-faults',
    file: `${storage}/fs-storage.ts`,
    find: "      if (onDamage === 'halt') refuseFaults(log.groups)\n",
    replace: '',
    breaks: 'With "halt", a start from the previous snapshot refuses damaged entries after it.',
    killedBy: [
      { file: 'packages/storage-fs/test/log/running.test.ts', name: 'needs a damaged entry' },
    ],
  },
  {
    id: 'rewritten-logs-steps-after-close',
    file: `${storage}/pipe/paced-pipe.ts`,
    find: '    if (isOfWriter && this.#closed) throw pipeClosed()\n',
    replace: '',
    breaks: 'A storage touches no file after an aborted close has unlocked its directory.',
    killedBy: [
      { file: 'packages/storage-fs/test/lifecycle/aborted-close.test.ts', name: 'next storage' },
    ],
  },
]
