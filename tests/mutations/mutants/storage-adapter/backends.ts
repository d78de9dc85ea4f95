// Bugs by which a storage on a backend loses data.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'backends-writes-after-failure',
    file: 'packages/storage-adapter/src/committer.ts',
    find: '(this.failure ??= failure(cause))',
    replace: 'failure(cause)',
    breaks: 'A failed commit stops all later writes.',
    killedBy: [
      {
        file: 'packages/storage-adapter/test/conformance.test.ts',
        name: 'after a failed sync',
      },
    ],
  },
  {
    id: 'backends-deletes-snapshot-in-doubt',
    file: 'packages/storage-adapter/src/group-log.ts',
    find: 'if (this.#context.committer.failure !== undefined) return',
    replace: '',
    breaks: 'The snapshot of a commit with an unknown outcome is kept.',
    killedBy: [
      {
        file: 'packages/storage-adapter/test/backend-storage.test.ts',
        name: 'pending or failed commit',
      },
    ],
  },
  {
    id: 'backends-keeps-compacted-entries',
    file: 'packages/storage-adapter/src/group-log.ts',
    find: 'if (entry.index >= state.first) entries',
    replace: 'entries',
    breaks: 'Entries that are appended and compacted in one commit are not stored.',
    killedBy: [
      {
        file: 'packages/storage-adapter/test/random-batches.test.ts',
        name: 'matches storage-memory',
      },
    ],
  },
]
