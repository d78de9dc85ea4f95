// What `takeSnapshot()` reports of a snapshot that its core has ignored, or that was begun before the call;
// and the replacement of an unreadable one.
import type { Mutant } from '../../src/mutant.ts'

const file = 'packages/runtime/test/snapshot/snapshots.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'taken-snapshots-ignored-one-resolves',
    file: 'packages/runtime/src/snapshot/snapshot-taker.ts',
    find: 'if (this.#lastIndex >= snapshot.index) return this.#lastIndex',
    replace: 'if (snapshot.index > 0) return snapshot.index',
    breaks:
      'A snapshot that is reported as taken survives a crash, and an initial one is taken until it does.',
    killedBy: [
      { file, name: 'where the core ignores the snapshot' },
      { file, name: 'where the core ignored it' },
    ],
  },
  {
    id: 'taken-snapshots-earlier-one-resolves',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: 'if (index < appliedIndex) index = await this.#taker.take(options)',
    replace: '',
    breaks: 'A snapshot covers what was applied before it was requested.',
    killedBy: [{ file, name: 'covers what was applied before the call' }],
  },
  {
    id: 'taken-snapshots-checkpoint-resolves',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: 'if (index < appliedIndex) throw beingRestored()',
    replace: 'if (index < 0) throw beingRestored()',
    breaks: 'A checkpoint without state is never reported as a snapshot of all that is applied.',
    killedBy: [{ file, name: 'ahead of a damaged log' }],
  },
  {
    id: 'taken-snapshots-ignored-one-emitted',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: 'if (this.#taker.lastId !== snapshot.id) return',
    replace: '',
    breaks: 'No event reports a snapshot that the core has ignored.',
    killedBy: [
      { file: 'packages/runtime/test/replica/driver.test.ts', name: 'again at the same index' },
    ],
  },
  {
    id: 'taken-snapshots-unreadable-one-stays',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: 'if (this.#taker.unreadable(id)) this.orderSnapshot()',
    replace: 'void id',
    breaks: 'An unreadable snapshot at the commit index does not stop writes.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/unreadable-snapshot.test.ts',
        name: 'with the same bytes',
      },
    ],
  },
  {
    id: 'taken-snapshots-raft-ignores-replacement',
    file: 'packages/raft/src/follower/snapshot.ts',
    find: 'index < newest',
    replace: 'index <= newest',
    breaks: 'A snapshot at the same index replaces an unreadable one.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/unreadable-snapshot.test.ts',
        name: 'with other bytes',
      },
    ],
  },
  {
    id: 'taken-snapshots-paxos-ignores-replacement',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: 'index < newest',
    replace: 'index <= newest',
    breaks: 'A snapshot at the same index replaces an unreadable one.',
    killedBy: [
      {
        file: 'tests/integration/test/snapshots/unreadable-snapshot.test.ts',
        name: 'with other bytes',
      },
    ],
  },
  {
    id: 'taken-snapshots-replaced-without-pause',
    file: 'packages/runtime/src/snapshot/snapshot-taker.ts',
    find: 'this.#replaceAt = now + REPLACE_MS',
    replace: 'this.#replaceAt = now',
    breaks: 'A disk that damages each snapshot does not get one for each request.',
    killedBy: [
      { file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'at most once in 30 s' },
    ],
  },
  {
    id: 'taken-snapshots-replaced-by-later-state',
    file: 'packages/runtime/src/snapshot/snapshot-taker.ts',
    find: 'this.#mustReplace && this.#hasSameState() &&',
    replace: 'this.#mustReplace &&',
    breaks: 'A snapshot contains no entry after its index.',
    killedBy: [
      { file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'takes no later state' },
    ],
  },
]
