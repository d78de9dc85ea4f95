// Bugs in the replication of effects, which custom stores and `replicate` rely on.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'programs-any-revision',
    file: 'packages/runtime/src/program/state/machine.ts',
    find: 'if (ledger?.revision !== base) return STALE',
    replace: 'if (ledger === undefined) return STALE',
    breaks: 'A batch is applied only at the revision that it has read.',
    killedBy: [
      {
        file: 'packages/runtime/test/program/batch.test.ts',
        name: 'of two batches',
      },
    ],
  },
  {
    id: 'programs-retry-runs-again',
    file: 'packages/runtime/src/program/batches/batch.ts',
    find: 'if (earlier !== undefined) return earlier',
    replace: '',
    breaks: 'A retried command takes effect once.',
    killedBy: [
      {
        file: 'packages/runtime/test/program/batch.test.ts',
        name: 'a retry gets',
      },
    ],
  },
  {
    id: 'programs-inexact-undo',
    file: 'packages/runtime/src/json/draft.ts',
    find: 'for (const key of created) delete target[key]',
    replace: '',
    breaks: 'The executor orders its keys like the other replicas.',
    killedBy: [
      {
        file: 'packages/runtime/test/json/effects.test.ts',
        name: 'batches of random',
      },
    ],
  },
  {
    id: 'programs-snapshot-sees-changes',
    file: 'packages/runtime/src/json/tree.ts',
    find: 'capture.deref()?.save(target, key)',
    replace: 'capture.deref()',
    breaks: 'A snapshot does not show later changes.',
    killedBy: [
      {
        file: 'packages/runtime/test/json/effects.test.ts',
        name: 'a snapshot of a large',
      },
    ],
  },
  {
    id: 'programs-minority-migrates',
    file: 'packages/runtime/src/program/store/migrations/migrator.ts',
    find: 'approvedVersion(this.#context, survey) < version || !this.#isWanted',
    replace: '!this.#isWanted',
    breaks: 'A minority with a new version can be rolled back.',
    killedBy: [
      {
        file: 'packages/cluster/test/store/versions.test.ts',
        name: 'a rollback works',
      },
    ],
  },
]
