import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'slow-snapshots-requests-without-limit',
    file: 'packages/runtime/src/snapshot/chunk-windows.ts',
    find: '        window.size = 1\n',
    replace: '',
    breaks: 'Groups repeat their late requests for chunks until no answer is in time any more.',
    killedBy: [{ file: 'tests/integration/test/snapshots/slow-snapshots.test.ts', name: 'raft' }],
  },
  {
    id: 'slow-snapshots-deadline-ignores-size',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: 'const SLOW_BYTES_PER_MS = 16',
    replace: 'const SLOW_BYTES_PER_MS = Infinity',
    breaks: 'No snapshot arrives over a line on which a chunk takes more than five seconds.',
    killedBy: [
      { file: 'tests/integration/test/snapshots/slow-snapshots.test.ts', name: 'gets chunks of' },
    ],
  },
  {
    id: 'slow-snapshots-full-disk-is-reported',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: 'const FULL_WAIT_MS = 300_000',
    replace: 'const FULL_WAIT_MS = 0',
    breaks: 'A follower with a full disk makes its leader take one snapshot after the other.',
    killedBy: [
      { file: 'tests/integration/test/snapshots/slow-snapshots.test.ts', name: 'with a full disk' },
    ],
  },
  {
    id: 'slow-snapshots-full-disk-is-forgotten',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: 'isFull &&= !signal.aborted && context.storage.spaceLow',
    replace: 'isFull = false',
    breaks:
      'A follower with a full disk makes its leader copy a durable state machine every minute.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/slow-snapshots.test.ts',
        name: 'no further copies',
      },
    ],
  },
  {
    id: 'slow-snapshots-full-disk-wait-from-the-start',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: 'until = clock.now() + FULL_WAIT_MS',
    replace: 'until = started + FULL_WAIT_MS',
    breaks: 'A transfer that has taken five minutes does not wait for a disk that becomes full.',
    killedBy: [
      { file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'becomes full late' },
    ],
  },
  {
    id: 'slow-snapshots-dropped-before-its-turn',
    file: 'packages/runtime/src/snapshot/checkpointer.ts',
    find: ' || this.#served.mayAwaitTurn(hold.count)',
    replace: '',
    breaks: 'A donor drops the copies of groups that wait their turns on a slow line.',
    killedBy: [
      { file: 'tests/integration/test/snapshots/slow-snapshots.test.ts', name: 'wait their turns' },
    ],
  },
  {
    id: 'slow-snapshots-dropped-during-a-chunk',
    file: 'packages/runtime/src/snapshot/served-chunks.ts',
    find: 'Math.max(SILENCE_MS, chunkTimeoutMs(limits.snapshotChunkBytes))',
    replace: 'SILENCE_MS',
    breaks: 'A donor drops its copy while a large chunk travels.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/slow-snapshots.test.ts',
        name: 'have large chunks',
      },
    ],
  },
  {
    id: 'slow-snapshots-kept-for-any-requests',
    file: 'packages/runtime/src/snapshot/served-chunks.ts',
    find: 'const ROUNDS_MAX = 8',
    replace: 'const ROUNDS_MAX = Infinity',
    breaks: 'Requests for other groups keep a log from being truncated.',
    killedBy: [{ file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'a few rounds' }],
  },
  {
    id: 'slow-snapshots-reconnection-is-ignored',
    file: 'packages/runtime/src/host/create-host.ts',
    find: 'this.#calls.peerLost(peer)',
    replace: "if (state === 'unreachable') this.#calls.peerLost(peer)",
    breaks: 'A chunk that was requested without a connection waits for its deadline.',
    killedBy: [{ file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'connected again' }],
  },
  {
    id: 'slow-snapshots-full-donor-without-pause',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: "isQuorateError(error, 'NO_SPACE')",
    replace: 'false',
    breaks: 'A donor without room fills its disk again at each request.',
    killedBy: [{ file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'did not fit' }],
  },
  {
    id: 'slow-snapshots-part-fills-the-disk',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: '(await context.log.snapshotWriter(meta)).close()',
    replace: '(await context.log.snapshotWriter(meta)).close({ keep: true })',
    breaks: 'The part of a snapshot that is no longer offered keeps a disk full.',
    killedBy: [
      { file: 'tests/integration/test/snapshots/slow-snapshots.test.ts', name: 'frees the part' },
    ],
  },
  {
    id: 'slow-snapshots-full-disk-wait-only-once',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: 'offset > fullAt',
    replace: 'fullAt < 0',
    breaks: 'A disk that is full for the second time in a transfer gets five minutes again.',
    killedBy: [
      { file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'had room in between' },
    ],
  },
  {
    id: 'slow-snapshots-abandoned-part-stays',
    file: 'packages/storage-memory/src/memory-storage.ts',
    find: 'const ABANDONED_MS = 120_000',
    replace: 'const ABANDONED_MS = Infinity',
    breaks: 'The part of a snapshot whose donor has failed leaves no room for entries.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/slow-snapshots.test.ts',
        name: 'no room for entries',
      },
    ],
  },
  {
    id: 'slow-snapshots-ignored-snapshot-stays',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: '!this.#storage.names(snapshot)',
    replace: 'false',
    breaks:
      'A snapshot that the core ignores takes the room of the next one, and the log fills the disk.',
    killedBy: [
      { file: 'tests/integration/test/snapshots/slow-snapshots.test.ts', name: 'have overtaken' },
    ],
  },
  {
    id: 'slow-snapshots-named-snapshot-goes',
    file: 'packages/runtime/src/lanes/storage-lane.ts',
    find: 'batch.snapshot?.id === id',
    replace: 'false',
    breaks: 'A snapshot is discarded while its batch waits for room.',
    killedBy: [{ file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'its core ignores' }],
  },
  {
    id: 'slow-snapshots-needed-snapshot-goes',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: 'if (snapshot.index <= this.#core.status().commitIndex) ',
    replace: '',
    breaks: 'A core may name a fetched snapshot in a later step.',
    killedBy: [
      { file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'may name it later' },
    ],
  },
  {
    id: 'slow-snapshots-failed-replica-fetches',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: '    this.#fetcher?.close().catch(ignore)\n',
    replace: '',
    breaks: 'A failed replica fills its disk with a snapshot that it never installs.',
    killedBy: [
      { file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'its replica has failed' },
    ],
  },
  {
    id: 'slow-snapshots-replaced-snapshot-stays',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: 'if (fetched) context.onUnwanted(stored)',
    replace: '',
    breaks:
      'A snapshot whose request is replaced while it is synced takes the room of the next one.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/slow-snapshots.test.ts',
        name: 'while it is synced',
      },
    ],
  },
  {
    id: 'slow-snapshots-failed-step-continues',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: 'the step begins.\n    if (!this.running) return\n',
    replace: 'the step begins.\n',
    breaks: 'A replica that has just failed starts a transfer, and is counted as a leader.',
    killedBy: [
      { file: 'packages/runtime/test/host/late-ends.test.ts', name: 'whose command throws' },
    ],
  },
]
