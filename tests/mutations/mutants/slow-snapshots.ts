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
  {
    id: 'slow-snapshots-full-disk-wait-from-the-start',
    file: 'packages/runtime/src/snapshot-exchange.ts',
    find: 'until ||= clock.now() + FULL_WAIT_MS',
    replace: 'until ||= started + FULL_WAIT_MS',
    breaks: 'A transfer that has taken five minutes does not wait for a disk that becomes full.',
    killedBy: [{ file: 'packages/runtime/test/donors.test.ts', name: 'becomes full late' }],
  },
  {
    id: 'slow-snapshots-dropped-before-its-turn',
    file: 'packages/runtime/src/checkpointer.ts',
    find: ' || this.#served.mayAwaitTurn(hold.count)',
    replace: '',
    breaks: 'A donor drops the copies of groups that wait their turns on a slow line.',
    killedBy: [{ file: 'tests/integration/test/slow-snapshots.test.ts', name: 'wait their turns' }],
  },
  {
    id: 'slow-snapshots-dropped-during-a-chunk',
    file: 'packages/runtime/src/served-chunks.ts',
    find: 'Math.max(SILENCE_MS, chunkTimeoutMs(limits.snapshotChunkBytes))',
    replace: 'SILENCE_MS',
    breaks: 'A donor drops its copy while a large chunk travels.',
    killedBy: [
      { file: 'tests/integration/test/slow-snapshots.test.ts', name: 'have large chunks' },
    ],
  },
  {
    id: 'slow-snapshots-kept-for-any-requests',
    file: 'packages/runtime/src/served-chunks.ts',
    find: 'const ROUNDS_MAX = 8',
    replace: 'const ROUNDS_MAX = Infinity',
    breaks: 'Requests for other groups keep a log from being truncated.',
    killedBy: [{ file: 'packages/runtime/test/donors.test.ts', name: 'a few rounds' }],
  },
  {
    id: 'slow-snapshots-reconnection-is-ignored',
    file: 'packages/runtime/src/create-host.ts',
    find: 'this.#calls.peerLost(peer)',
    replace: "if (state === 'unreachable') this.#calls.peerLost(peer)",
    breaks: 'A chunk that was requested without a connection waits for its deadline.',
    killedBy: [{ file: 'packages/runtime/test/donors.test.ts', name: 'connected again' }],
  },
  {
    id: 'slow-snapshots-full-donor-without-pause',
    file: 'packages/runtime/src/core-driver.ts',
    find: "isQuorateError(error, 'NO_SPACE')",
    replace: 'false',
    breaks: 'A donor without room fills its disk again at each request.',
    killedBy: [{ file: 'packages/runtime/test/donors.test.ts', name: 'did not fit' }],
  },
]
