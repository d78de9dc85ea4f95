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
    id: 'promises-store-watch-skips-long-history',
    file: 'packages/kv/src/replica/watch-changes.ts',
    find: 'if (seen >= WATCH_SEEN_MAX) {\n      hasMore = true',
    replace: 'if (seen >= WATCH_SEEN_MAX) {',
    breaks: 'A watch that resumes before many changes of other keys misses the changes after them.',
    killedBy: [
      {
        file: 'packages/kv/test/replica/follower.test.ts',
        name: 'no change after more changes of other keys than one poll looks at',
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
    id: 'promises-store-open-range-needs-first-key',
    file: 'packages/kv/src/users/rights.ts',
    find: '(end !== undefined && next >= end)',
    replace: 'end === undefined || next >= end',
    breaks: 'A user with the right for a prefix can scan from there to the last key of the store.',
    killedBy: [
      {
        file: 'packages/kv/test/access/rights.test.ts',
        name: 'rights for no other keys, nor for a range that is more than its own',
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
    id: 'promises-store-delete-range-counts-missing',
    file: 'packages/kv/src/operations/many-keys.ts',
    find: 'deleted += results.filter(({ existed }) => existed === true).length',
    replace: 'deleted += results.length',
    breaks: '`deleteRange` counts keys that another caller has removed meanwhile.',
    killedBy: [
      {
        file: 'packages/kv/test/embedded/promises.test.ts',
        name: 'concurrent calls of deleteRange count each key once',
      },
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
    id: 'promises-store-follower-read-revives-key',
    file: 'packages/kv/src/replica/shard/reads.ts',
    find: "() => this.#read(local, 'local', true, respond))",
    replace: "() => this.#read(local, 'local', false, respond))",
    breaks:
      'A `follower` read reports a key as expired before the log has removed it, so that a later read can find it again.',
    killedBy: [
      {
        file: 'packages/kv/test/replica/follower.test.ts',
        name: "a 'follower' read of a key that is due, at a follower",
      },
    ],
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
    id: 'promises-store-in-flight-bytes-leak',
    file: 'packages/kv/src/server/kv-session.ts',
    find: 'this.#respond(call, reply)\n    this.#client.release(call)',
    replace: 'this.#respond(call, reply)\n    if (reply.ok) this.#client.release(call)',
    breaks:
      'Refused requests count for `inFlightBytesMax` for ever, until a connection is refused everything.',
    killedBy: [
      {
        file: 'packages/kv/test/embedded/promises.test.ts',
        name: 'requests do not count for inFlightBytesMax, also if they were refused',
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
    id: 'promises-store-aborted-wait-keeps-lock',
    file: 'packages/kv/src/locks/contender.ts',
    find: 'await Promise.all([place?.release(CLEANUP_MS), ...releases])',
    replace: 'await place?.release(CLEANUP_MS)',
    breaks:
      'A caller whose signal is aborted while it takes a lock leaves it taken until `ttlMs` has passed.',
    killedBy: [
      {
        file: 'packages/kv/test/embedded/promises.test.ts',
        name: 'is aborted after its write of a lock is applied leaves the lock free',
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
