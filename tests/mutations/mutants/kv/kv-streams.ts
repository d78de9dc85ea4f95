// Bugs in restoring a backup from a stream.
import type { Mutant } from '../../src/mutant.ts'

const streams = 'packages/kv/test/backup/streams.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-streams-restore-ends-with-session',
    file: 'packages/kv/src/backup/writes.ts',
    find: 'error.retryable || isUncertain(error)',
    replace: "error.retryable || error.code === 'OUTCOME_UNKNOWN'",
    breaks: 'A restore repeats a batch whose session has expired.',
    killedBy: [{ file: streams, name: 'after SESSION_EXPIRED' }],
  },
  {
    id: 'kv-streams-restore-writes-after-rejection',
    file: 'packages/kv/src/backup/restore.ts',
    find: '    await writes.settled()\n',
    replace: '',
    breaks: 'A restore that has rejected sends no more batches.',
    killedBy: [{ file: streams, name: 'rejects only when no batch' }],
  },
  {
    id: 'kv-streams-restore-writes-last-batch-after-rejection',
    file: 'packages/kv/src/backup/restore.ts',
    find: '    await writes.end()\n',
    replace: '    return writes.end().then(() => done)\n',
    breaks: 'A restore that notices a failure at its last batch waits for the batches under way.',
    killedBy: [{ file: streams, name: 'of 2 batches rejects only when no batch' }],
  },
  {
    id: 'kv-streams-restore-hides-unknown-outcome',
    file: 'packages/kv/src/backup/restore.ts',
    find: 'throw writes.reported(error)',
    replace: 'throw error',
    breaks: 'A restore of which a batch may still be applied rejects with OUTCOME_UNKNOWN.',
    killedBy: [{ file: streams, name: 'where its repetition is aborted' }],
  },
  {
    id: 'kv-streams-restore-shares-sessions',
    file: 'packages/kv/src/operations/operations.ts',
    find: '{ ...this.#context, calls: undefined, sessions: new Map() }',
    replace: '{ ...this.#context }',
    breaks: 'A late batch of a restore overwrites no later write, also behind an older call.',
    killedBy: [
      { file: 'packages/kv/test/backup/late-batches.test.ts', name: 'overwrites no later write' },
    ],
  },
  {
    id: 'kv-streams-restores-share-sessions',
    file: 'packages/kv/src/operations/operations.ts',
    find: 'sessions: new Map()',
    replace:
      'sessions: ((this as { shared?: Map<never, never> }).shared ??= new Map<never, never>())',
    breaks: 'A late batch of a restore overwrites no later write, also behind another restore.',
    killedBy: [
      { file: 'packages/kv/test/backup/late-batches.test.ts', name: 'while another restore' },
    ],
  },
  {
    id: 'kv-streams-restore-repeats-at-once',
    file: 'packages/kv/src/backup/writes.ts',
    find: '        await Promise.allSettled(this.#attempts)\n',
    replace: '',
    breaks: 'The repetition of a batch raises the floor of its session past the failed attempt.',
    killedBy: [{ file: streams, name: 'repeats a batch only after' }],
  },
  {
    id: 'kv-streams-batch-goes-on-after-a-failed-part',
    file: 'packages/kv/src/operations/operations.ts',
    find: '      if (!(cause instanceof QuorateError)) continue\n',
    replace: '      if (cause !== undefined) continue\n',
    breaks:
      'A write that a batch reports as done is not overwritten by an earlier one of that batch.',
    killedBy: ['packages/kv/test/engine/batch-parts.test.ts'],
  },
  {
    id: 'kv-streams-dry-run-writes',
    file: 'packages/cluster/src/backup/restore.ts',
    find: 'if (job.dryRun) return plan',
    replace: '',
    breaks: 'A dry run changes nothing.',
    killedBy: ['packages/kv/test/backup/preview.test.ts'],
  },
  {
    id: 'kv-streams-permissions-checked-late',
    file: 'packages/kv/src/backup/preview-keys.ts',
    find: 'this.#cluster?.hasUsers === true',
    replace: 'false',
    breaks: 'A restore that lacks a permission changes nothing.',
    killedBy: ['packages/kv/test/backup/preview.test.ts'],
  },
  {
    id: 'kv-streams-quota-checked-late',
    file: 'packages/kv/src/backup/restore-quota.ts',
    find: 'needed > free',
    replace: 'false',
    breaks: 'A restore beyond the quota changes nothing.',
    killedBy: ['packages/kv/test/backup/preview.test.ts'],
  },
  {
    id: 'kv-streams-reused-offsets-unlisted',
    file: 'packages/log/src/backup/preview-topics.ts',
    find: 'next = Math.min(next, later.head.offset)',
    replace: '',
    breaks: 'A restore lists newer records that reuse offsets of the backup.',
    killedBy: [
      {
        file: 'packages/log/test/backup.test.ts',
        name: 'a preview counts',
      },
    ],
  },
]
