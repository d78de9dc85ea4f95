// Bugs that each break one documented promise of the key-value store and the placement of its keys.
// They were written from the documents and the sources, without reading the tests.

import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'promises-store-restored-answers-not-counted',
    file: 'packages/kv/src/machine/sessions.ts',
    find: 'this.#bytes += bytes\n    }\n  }',
    replace: '}\n  }',
    breaks:
      'Answers from a snapshot do not count for `sessionsBytesMax`: a restored replica keeps sessions that the others remove.',
    killedBy: [
      {
        file: 'packages/kv/test/machine/restored-sessions.test.ts',
        name: 'a table restored after 1 commands keeps the same sessions',
      },
    ],
  },
  {
    id: 'promises-store-log-time-not-restored',
    file: 'packages/kv/src/machine/shard-machine.ts',
    find: 'this.#timeMs = state.timeMs',
    replace: 'this.#timeMs = Math.min(this.#timeMs, state.timeMs)',
    breaks:
      'A restored replica takes an earlier time from the next command than the others, and gives keys other lifetimes.',
    killedBy: [
      {
        file: 'packages/kv/test/machine/model.test.ts',
        name: 'machine of a shard does what a map does, transaction by transaction',
      },
    ],
  },
  {
    id: 'promises-store-abort-between-attempts-denied',
    file: 'packages/cluster/src/rpc/routed-call.ts',
    find: 'if (!this.#unknown()) return',
    replace: 'if (!this.#spec.write || !this.#waiting) return',
    breaks:
      'A write that is aborted between two attempts is reported as not applied, although the first may have been.',
    killedBy: [
      {
        file: 'packages/kv/test/operations/interrupted-writes.test.ts',
        name: "would end with ABORTED after 'an attempt with an unknown outcome'",
      },
    ],
  },
  {
    id: 'promises-store-restore-ignores-last-failure',
    file: 'packages/kv/src/backup/writes.ts',
    find: 'await Promise.all(this.#underWay)\n    this.#check()',
    replace: 'await Promise.all(this.#underWay)',
    breaks: 'A restore resolves although one of its last batches was not written.',
    killedBy: [
      { file: 'packages/kv/test/access/rights.test.ts', name: 'a user on a host restore' },
    ],
  },
  {
    id: 'promises-store-merged-keys-never-expire',
    file: 'packages/kv/src/machine/ownership.ts',
    find: 'keys.serve(all)',
    replace: 'keys.serve(incoming)',
    breaks: 'After a merge, the keys that the shard had before never expire.',
    killedBy: [{ file: 'packages/kv/test/disk/model.test.ts', name: 'KV_DISK_SEED=1$' }],
  },
  {
    id: 'promises-store-moves-per-host-forgets-running',
    file: 'packages/cluster/src/plan/planner.ts',
    find: 'has(shard)) this.#occupy(voters, move.to)',
    replace: 'has(shard)) this.#occupy(voters, voters)',
    breaks: 'Moves that are under way do not count for `movesPerHostMax`.',
    killedBy: [
      {
        file: 'packages/cluster/test/plan/planner.test.ts',
        name: 'balancing counts in-flight moves',
      },
    ],
  },
  {
    id: 'promises-store-failed-replica-never-replaced',
    file: 'packages/cluster/src/rebalance/failures.ts',
    find: '[shard, before?.get(shard) ?? now]',
    replace: '[shard, Math.max(before?.get(shard) ?? now, now)]',
    breaks:
      'The time since a replica failed begins again at each check, so that it is not replaced after `replaceAfterMs`.',
    killedBy: [
      {
        file: 'packages/cluster/test/rebalance/failures.test.ts',
        name: 'a failure is timed from its first report until a report omits it',
      },
    ],
  },
  {
    id: 'promises-store-restore-writes-broken-states',
    file: 'packages/cluster/src/backup/block-cursor.ts',
    find: 'whole.has(this.#state)',
    replace: 'whole.size > 0',
    breaks:
      'A restore also writes states of a shard that the backup has replaced, so that deleted keys return.',
    killedBy: [
      {
        file: 'packages/kv/test/backup/backup.test.ts',
        name: 'backup has no half of a transaction where ranges are merged meanwhile',
      },
    ],
  },
  {
    id: 'promises-store-long-key-cut',
    file: 'packages/ring/src/key.ts',
    find: 'const room = (to - from) * 3',
    replace: 'const room = (to - from) * 2',
    breaks: 'A long key with characters of three bytes has another owner than its UTF-8 bytes.',
    killedBy: [
      {
        file: 'packages/ring/test/promises.test.ts',
        name: 'a key of € hashes like its bytes at any length',
      },
    ],
  },
  {
    id: 'promises-store-batch-reorders-moves',
    file: 'packages/ring/src/table/move-plan.ts',
    find: 'shards.add(move.shard)\n      if (waits) return true',
    replace: 'if (waits) return true\n      shards.add(move.shard)',
    breaks:
      'A later move of a shard overtakes one that waits, so that replicas share a zone in between.',
    killedBy: [
      {
        file: 'packages/ring/test/promises.test.ts',
        name: 'keep the order of the moves of each shard, whatever their limits',
      },
    ],
  },
  {
    id: 'promises-store-change-resets-epsilon',
    file: 'packages/ring/src/algorithms/bounded-loads.ts',
    find: 'new Bounded(this.#base.with(change), this.#epsilon, this.#owner.length)',
    replace: 'boundedLoads(this.#base.with(change), { slots: this.#owner.length })',
    breaks: 'After a change of members loads are bounded by the default `epsilon`.',
    killedBy: [
      {
        file: 'packages/ring/test/promises.test.ts',
        name: 'bounded loads keep their options when the members change',
      },
    ],
  },
]
