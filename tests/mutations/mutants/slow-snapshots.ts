import type { Mutant } from '../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'slow-snapshots-requests-without-limit',
    file: 'packages/runtime/src/chunk-windows.ts',
    find: '        window.size = 1\n',
    replace: '',
    breaks: 'Groups repeat their late requests for chunks until no answer is in time any more.',
    killedBy: [{ file: 'tests/integration/test/slow-snapshots.test.ts', name: 'raft' }],
  },
  {
    id: 'slow-snapshots-deadline-ignores-size',
    file: 'packages/runtime/src/snapshot-exchange.ts',
    find: 'const SLOW_BYTES_PER_MS = 16',
    replace: 'const SLOW_BYTES_PER_MS = Infinity',
    breaks: 'No snapshot arrives over a line on which a chunk takes more than five seconds.',
    killedBy: [{ file: 'tests/integration/test/slow-snapshots.test.ts', name: 'gets chunks of' }],
  },
  {
    id: 'slow-snapshots-full-disk-is-reported',
    file: 'packages/runtime/src/snapshot-exchange.ts',
    find: 'const FULL_WAIT_MS = 300_000',
    replace: 'const FULL_WAIT_MS = 0',
    breaks: 'A follower with a full disk makes its leader take one snapshot after the other.',
    killedBy: [{ file: 'tests/integration/test/slow-snapshots.test.ts', name: 'with a full disk' }],
  },
  {
    id: 'slow-snapshots-full-disk-is-forgotten',
    file: 'packages/runtime/src/snapshot-exchange.ts',
    find: 'isFull &&= !signal.aborted && context.storage.spaceLow',
    replace: 'isFull = false',
    breaks:
      'A follower with a full disk makes its leader copy a durable state machine every minute.',
    killedBy: [
      { file: 'tests/integration/test/slow-snapshots.test.ts', name: 'no further copies' },
    ],
  },
]
