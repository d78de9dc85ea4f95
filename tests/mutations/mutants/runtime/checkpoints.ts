// Wrong handling of durable state machines: logs that are truncated too early, and transfers that never end.
import type { Mutant } from '../../src/mutant.ts'

const checkpointer = 'packages/runtime/src/snapshot/checkpointer.ts'
const file = 'tests/integration/test/simulation/hosts/durable.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'checkpoints-before-flush',
    file: checkpointer,
    find: 'await this.#machine.flush(current.index)',
    replace: '',
    breaks: 'The log is truncated only after the state is durable.',
    killedBy: [{ file, name: 'is copied only when a follower needs it' }],
  },
  {
    id: 'checkpoints-ignored-snapshot-counts',
    file: 'packages/runtime/src/snapshot/snapshot-taker.ts',
    find: 'const snapshot = await writer.finish()\n',
    replace: 'const snapshot = await writer.finish()\nthis.#lastIndex = snapshot.index\n',
    breaks: 'A peer gets a snapshot also where the core has ignored one of the same index.',
    killedBy: [
      { file: 'packages/runtime/test/replica/driver.test.ts', name: 'again at the same index' },
    ],
  },
  {
    id: 'checkpoints-during-transfer',
    file: checkpointer,
    find: 'hold.until = now + this.#served.silenceMs + (now - hold.since)',
    replace: '',
    breaks: 'A follower of a busy group catches up after one transfer.',
    killedBy: [{ file, name: 'completes a slow transfer' }],
  },
  {
    id: 'checkpoints-sent',
    file: checkpointer,
    find: 'if (isCheckpoint(id)) {',
    replace: 'if (isCheckpoint(from)) {',
    breaks: 'A checkpoint is never restored as if it held state.',
    killedBy: [{ file, name: 'is copied only when a follower needs it' }],
  },
  {
    id: 'checkpoints-count-from-the-start',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: 'this.#contained = contained',
    replace: 'void contained',
    breaks: 'The log of a host that restarts often is truncated.',
    killedBy: [
      { file: 'packages/runtime/test/snapshot/snapshots.test.ts', name: 'contains at its start' },
    ],
  },
]
