// Bugs by which a storage returns something other than it holds: replaced entries, wrong epochs, errors without a code.
import type { Mutant } from '../src/mutant.ts'

const src = 'packages/storage-fs/src'
const tests = 'packages/storage-fs/test'

export const mutants: readonly Mutant[] = [
  {
    id: 'storage-reports-replaced-pending-entries',
    file: `${src}/log/fs-log.ts`,
    find: 'append.slice(first - start, until - start + 1)',
    replace: 'append.slice(first - start, last - start + 1)',
    breaks: 'A read returns no entry that a later pending batch has replaced.',
    killedBy: [{ file: `${tests}/running.test.ts`, name: 'sees pending batches' }],
  },
  {
    id: 'storage-reports-one-epoch-for-lost-entries',
    file: `${src}/repair/salvage.ts`,
    find: 'image.epochs.between(first, last)',
    replace: 'image.epochs.between(first, first)',
    breaks: 'A salvage keeps the epoch of each damaged entry.',
    killedBy: [{ file: `${tests}/tools.test.ts`, name: 'keeps the epoch' }],
  },
  {
    id: 'storage-reports-raw-error-of-tools',
    file: `${src}/storage.ts`,
    find: 'throw toolFailed(path, error)',
    replace: 'throw error',
    breaks: 'A check or a repair on a failing disk ends with a typed error.',
    killedBy: [{ file: `${tests}/system.test.ts`, name: 'reports EIO' }],
  },
  {
    id: 'storage-reports-newer-snapshot-deleted',
    file: 'packages/storage-memory/src/memory-log.ts',
    find: '      if (meta.index >= batch.snapshot.index) continue\n',
    replace: '      if (id === batch.snapshot.id) continue\n',
    breaks: 'A finished snapshot stays readable while an older one comes into force.',
    killedBy: [{ file: 'packages/storage-memory/test/options.test.ts', name: 'keeps a finished' }],
  },
  {
    id: 'storage-reports-same-index-deleted',
    file: 'packages/storage-memory/src/memory-log.ts',
    find: 'meta.index >= batch.snapshot.index',
    replace: 'meta.index > batch.snapshot.index || id === batch.snapshot.id',
    breaks: 'A finished snapshot stays readable while another one at its index comes into force.',
    killedBy: [{ file: 'packages/storage-memory/test/options.test.ts', name: 'keeps a finished' }],
  },
  {
    id: 'storage-reports-capacity-without-pending',
    file: 'packages/storage-memory/src/memory-storage.ts',
    find: 'bytes += log.pendingBytes',
    replace: 'bytes += 0 * log.pendingBytes',
    breaks: 'A disk in memory takes no more than its capacity.',
    killedBy: [{ file: 'packages/storage-memory/test/options.test.ts', name: 'counts the' }],
  },
  {
    id: 'storage-reports-view-of-a-buffer',
    file: 'packages/storage-memory/src/memory-snapshot.ts',
    find: 'new Uint8Array(chunk)',
    replace: 'chunk.slice()',
    breaks: 'A snapshot keeps its bytes when the state machine reuses a Buffer.',
    killedBy: [{ file: 'packages/storage-memory/test/options.test.ts', name: 'has a copy' }],
  },
  {
    id: 'storage-reports-writer-after-close',
    file: `${src}/snapshots/snapshot-writer.ts`,
    find: 'if (this.#isOrphaned()) this.#file.close()',
    replace: 'if (false) this.#file.close()',
    breaks: 'A snapshot writer changes no file when it is closed after its storage.',
    killedBy: [{ file: `${tests}/snapshot-files.test.ts`, name: 'outlives its storage' }],
  },
  {
    id: 'storage-reports-scrub-snapshot-without-memory',
    file: `${src}/scrub/scrub-snapshot.ts`,
    find: 'unread !== undefined && !showsDamage(unread)',
    replace: 'false',
    breaks: 'A snapshot that cannot be read for lack of memory is not set aside.',
    killedBy: [{ file: `${tests}/scrub-snapshots.test.ts`, name: 'for lack of memory' }],
  },
  {
    id: 'storage-reports-scrub-segment-without-memory',
    file: `${src}/scrub/scrub-segment.ts`,
    find: 'if (!showsDamage(error)) return',
    replace: 'if (false) return',
    breaks: 'The scrubber marks no entry as faulty for lack of memory.',
    killedBy: [{ file: `${tests}/scrub.test.ts`, name: 'a lack of memory' }],
  },
  {
    id: 'storage-reports-scrub-damage-codes',
    file: `${src}/scrub/scrub-segment.ts`,
    find: "systemCode(error) !== '' && isDamage(error)",
    replace: "['STORAGE_CORRUPT', 'ENOENT', 'EIO'].includes(systemCode(error))",
    breaks: 'The scrubber reports a snapshot that a start would take for damaged.',
    killedBy: [{ file: `${tests}/scrub-snapshots.test.ts`, name: 'fails with EBADMSG' }],
  },
  {
    id: 'storage-reports-last-snapshot-given-up',
    file: `${src}/snapshots/lost-snapshots.ts`,
    find: '!isNewest && known === undefined',
    replace: '!isNewest',
    breaks: 'The last snapshot of a group is never set aside.',
    killedBy: [
      { file: `${tests}/scrub-snapshots.test.ts`, name: 'keeps the spare of a damaged one' },
    ],
  },
  {
    id: 'storage-reports-bad-sector-in-span',
    file: `${src}/log/entry-reader.ts`,
    find: '  if (got === 0 && end - from > 1) return undefined\n',
    replace: '',
    breaks: 'A sector that cannot be read makes only its own entries faulty.',
    killedBy: [{ file: `${tests}/scrub.test.ts`, name: 'costs only its entry' }],
  },
  {
    id: 'storage-reports-old-file-judges-new',
    file: 'packages/storage-fs/src/scrub/scrubber.ts',
    find: 'image.snapshot === meta ||',
    replace: 'image.snapshot?.id === meta.id ||',
    breaks: 'A sound snapshot is not set aside for the file that it replaced.',
    killedBy: [
      { file: 'packages/storage-fs/test/scrub-snapshots.test.ts', name: 'with the batch before' },
    ],
  },
  {
    id: 'storage-reports-finished-file-set-aside',
    file: 'packages/storage-fs/src/snapshots/lost-snapshots.ts',
    find: 'if (logOf(identity.id)?.isFinished(id) === true) return',
    replace: 'void logOf',
    breaks: 'A finished snapshot keeps its file until its batch arrives.',
    killedBy: [
      { file: 'packages/storage-fs/test/scrub-snapshots.test.ts', name: 'with the batch after' },
    ],
  },
]
