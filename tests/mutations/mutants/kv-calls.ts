// Bugs in single calls of a store: what they give away, and arguments that they misread.
import type { Mutant } from '../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-calls-span-has-key',
    file: 'packages/kv/src/traced-store.ts',
    find: 'message: code })',
    replace: 'message: String(error) })',
    breaks: 'The span of a failed call has its key.',
    killedBy: ['packages/kv/test/traced-store.test.ts'],
  },
  {
    id: 'kv-calls-absent-false-writes',
    file: 'packages/kv/src/store/steps.ts',
    find: "'absent' in expected && expected.absent",
    replace: "'absent' in expected",
    breaks: '`compareAndSet` with `absent: false` or `undefined` writes where the key is absent.',
    killedBy: [{ file: 'packages/kv/test/store/operations.test.ts', name: 'absent' }],
  },
  {
    id: 'kv-calls-status-ignores-signal',
    file: 'packages/kv/src/store/operations.ts',
    find: 'onAbort(signal, end)',
    replace: 'void onAbort',
    breaks: '`status` goes on after its signal was aborted.',
    killedBy: [{ file: 'packages/kv/test/client/connect.test.ts', name: 'ends with its signal' }],
  },
  {
    id: 'kv-calls-map-outlasts-deadline',
    file: 'packages/kv/src/store/following.ts',
    find: 'router.clock.setTimer(ms, end)',
    replace: 'router.clock.setTimer(ms + 2_000, end)',
    breaks: 'A call for keys that are being moved ends with its deadline.',
    killedBy: ['packages/kv/test/store/following.test.ts'],
  },
  {
    id: 'kv-calls-session-read-goes-back',
    file: 'packages/kv/src/routing/router.ts',
    find: "if (revisionMin !== undefined) return { mode: 'local', revisionMin }",
    replace: "if (revisionMin !== undefined) return { mode: 'local', revisionMin: 0 }",
    breaks: 'A read at the level session sees what its client has written or read.',
    killedBy: [{ file: 'tests/integration/test/sim-kv-sessions.test.ts', name: 'raft.*slots' }],
  },
  {
    id: 'kv-calls-waiting-writes-overflow-stack',
    file: 'packages/kv/src/routing/session.ts',
    find: '    if (draining) return\n',
    replace: '',
    breaks: 'Thousands of waiting writes that end at once overflow the stack.',
    killedBy: [{ file: 'packages/kv/test/routing/session.test.ts', name: 'any number' }],
  },
  {
    id: 'kv-calls-slow-shard-opens-no-session',
    file: 'packages/kv/src/routing/router.ts',
    find: 'Math.max(callMs, DEFAULT_TIMEOUT_MS)',
    replace: 'Math.min(callMs, DEFAULT_TIMEOUT_MS)',
    breaks:
      'A shard that needs three seconds to commit takes no write of a new client, whatever its time limit.',
    killedBy: [{ file: 'packages/kv/test/routing/session.test.ts', name: 'three seconds' }],
  },
  {
    id: 'kv-calls-known-hosts-not-dialled',
    file: 'packages/kv/src/client/connect.ts',
    find: 'for (const link of this.#byAddress.values()) link.dial()',
    replace: 'return open',
    breaks:
      'A client that has lost its only connection dials none of the other hosts that it knows.',
    killedBy: [{ file: 'packages/kv/test/client/connect.test.ts', name: 'never dialled' }],
  },
  {
    id: 'kv-calls-moved-keys-outlast-store',
    file: 'packages/kv/src/store/following.ts',
    find: 'router.closed.aborted',
    replace: 'false',
    breaks: 'A call for keys that are being moved goes on after the store was closed.',
    killedBy: [{ file: 'packages/kv/test/store/following.test.ts', name: 'get that waits' }],
  },
  {
    id: 'kv-calls-watch-of-new-shard-outlasts-store',
    file: 'packages/kv/src/store/watching.ts',
    find: 'if (closed.aborted)',
    replace: 'if (closed === undefined)',
    breaks: 'A watch that waits for a new shard goes on after the store was closed.',
    killedBy: [{ file: 'packages/kv/test/store/following.test.ts', name: 'watch that waits' }],
  },
]
