// Bugs of a salvage or a cut: it gives up what is sound.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/storage-fs/src/repair'
const setAside = 'packages/storage-fs/test/repair/salvage-set-aside.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'storage-salvage-ignores-set-aside',
    file: `${src}/unrecorded-snapshots.ts`,
    find: "kind === 'part'",
    replace: "kind !== 'snap'",
    breaks: 'A salvage drops no group that has a sound snapshot under the name of a damaged one.',
    killedBy: [{ file: setAside, name: 'a salvage uses an intact snapshot' }],
  },
  {
    id: 'storage-salvage-leaves-used-snapshot-aside',
    file: `${src}/salvage.ts`,
    find: '  restoreSetAside(fs, directory, store, scan.groups.byNumber)\n',
    replace: '',
    breaks: 'A start finds the snapshot that a salvage has chosen.',
    killedBy: [{ file: setAside, name: 'a salvage uses an intact snapshot' }],
  },
  {
    id: 'storage-salvage-cut-leaves-gaps',
    file: `${src}/cut.ts`,
    find: '    refuseGaps(segments, position)\n',
    replace: '',
    breaks: 'A cut after a salvage removes no sound group for a log that does not open.',
    killedBy: [{ file: 'packages/storage-fs/test/repair/cut.test.ts', name: 'is refused' }],
  },
  {
    id: 'storage-salvage-drops-unknown-record',
    file: `${src}/salvage-scan.ts`,
    find: '      applyRecord(this.groups, bytes, record, position)\n',
    replace: '',
    breaks: 'A salvage does not silently drop a record that a newer version has written.',
    killedBy: ['packages/storage-fs/test/repair/salvage-versions.test.ts'],
  },
  {
    id: 'storage-salvage-first-index-not-held',
    file: `${src}/salvage-scan.ts`,
    find: 'Math.max(to, base)',
    replace: 'to',
    breaks: 'After a salvage, a log has the entry at its first index.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/repair/salvage-snapshots.test.ts',
        name: 'the first entry is readable after a salvage',
      },
    ],
  },
]
