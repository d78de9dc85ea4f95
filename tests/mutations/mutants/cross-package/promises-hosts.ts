// Bugs that each break one documented promise of the storage on disk.

import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'promises-hosts-newer-format-opened',
    file: 'packages/storage-fs/src/fs-storage.ts',
    find: 'found.name === expected.name && found.format <= expected.format',
    replace: 'found.name === expected.name',
    breaks: 'A group that a later format of its algorithm has written is opened.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/log/conformance.test.ts',
        name: 'simulated file system: data of another algorithm, or of a newer format, is refused',
      },
    ],
  },
  {
    id: 'promises-hosts-lost-log-starts-empty',
    file: 'packages/storage-fs/src/recovery/recovery.ts',
    find: 'if (!used && seq === 0) return',
    replace: 'if (!used || seq === 0) return',
    breaks: 'A directory without snapshots that has lost its log starts empty, without its votes.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/recovery/damage.test.ts',
        name: 'to open when a segment, the meta file or the whole log is gone',
      },
    ],
  },
  {
    id: 'promises-hosts-segments-scrubbed-once',
    file: 'packages/storage-fs/src/scrub/scrubber.ts',
    find: 'this.#snapshots = undefined\n    this.#lastSegment = 0',
    replace: 'this.#snapshots = undefined',
    breaks: 'Each segment is read again only once, so that later damage is not found.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/scrub/scrub.test.ts',
        name: 'at the configured rate',
      },
    ],
  },
  {
    id: 'promises-hosts-dropped-group-keeps-snapshots',
    file: 'packages/storage-fs/src/fs-storage.ts',
    find: 'this.#tryRemove(() => removeSnapshots(this.#platform.fs, this.directory, image.number))',
    replace:
      'this.#tryRemove(() => pruneSnapshots(this.#platform.fs, this.directory, image.number, [image.snapshot?.id], undefined))',
    breaks: 'The newest snapshot of a dropped group takes its space until the next start.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/snapshots/snapshot-files.test.ts',
        name: 'at most one damaged snapshot file',
      },
    ],
  },
  {
    id: 'promises-hosts-damage-at-read-not-reported',
    file: 'packages/storage-fs/src/log/entry-reader.ts',
    find: 'table.markFaulty(index)\n      break',
    replace: 'break',
    breaks: 'An entry that a read finds damaged is not in `faults`.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/scrub/scrub.test.ts',
        name: 'scrubber notices damage of the payload of an entry, and logs it once',
      },
    ],
  },
  {
    id: 'promises-hosts-previous-snapshot-not-scrubbed',
    file: 'packages/storage-fs/src/scrub/scrubber.ts',
    find: 'if (image.previous !== undefined) yield { image, meta: image.previous }',
    replace:
      'if (image.previous !== undefined && image.snapshotLost) yield { image, meta: image.previous }',
    breaks: 'Damage to the older snapshot of a group is not found until it is needed.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/scrub/scrub-snapshots.test.ts',
        name: 'drops a damaged fallback',
      },
    ],
  },
]
