// Bugs that each break one documented promise of the store and the ring.
// They were written from the documents and the sources, without reading the tests.

import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'documented-store-ring-lease-released-twice',
    file: 'packages/ring/src/algorithms/load-tracker.ts',
    find: 'held = false',
    replace: 'held = this.load(id) > 1',
    breaks:
      'Releasing a load lease a second time takes away the load of another lease on that member.',
    killedBy: [
      {
        file: 'packages/ring/test/bounded-loads.test.ts',
        name: 'a load tracker keeps every member within its bound over 100000 random operations',
      },
    ],
  },
  {
    id: 'documented-store-ring-byte-tag-closes-early',
    file: 'packages/ring/src/key.ts',
    find: 'key.indexOf(CLOSE, open + 1)',
    replace: 'key.indexOf(CLOSE)',
    breaks: 'For keys given as bytes, a closing brace before the opening one hides the hash tag.',
    killedBy: [
      {
        file: 'packages/ring/test/options.test.ts',
        name: 'as text and as bytes, where they are on',
      },
    ],
  },
  {
    id: 'documented-store-ring-racks-of-regions-confused',
    file: 'packages/ring/src/zones.ts',
    find: 'member.zone.slice(0, level + 1)',
    replace: 'member.zone.slice(level, level + 1)',
    breaks: 'Racks of the same name in different regions count as one zone.',
    killedBy: [
      {
        file: 'packages/ring/test/zone-safety.test.ts',
        name: 'zone safety holds level by level: regions first, then racks',
      },
    ],
  },
  {
    id: 'documented-store-kv-snapshot-sees-later-answers',
    file: 'packages/kv/src/machine/sessions.ts',
    find: 'answers: new Map(found.answers)',
    replace: 'answers: found.answers',
    breaks: 'A snapshot that is being written sees session answers of commands after its position.',
    killedBy: [
      {
        file: 'packages/kv/test/machine/snapshot.test.ts',
        name: 'a snapshot does not show what is applied while it is read',
      },
    ],
  },
  {
    id: 'documented-store-kv-deleted-key-visible-in-transaction',
    file: 'packages/kv/src/machine/keyspace.ts',
    find: 'staged.has(key) ? staged.get(key) : this.entries.get(key)',
    replace: 'staged.get(key) ?? this.entries.get(key)',
    breaks: 'Later steps of a transaction still see a key that an earlier step deleted.',
    killedBy: [
      {
        file: 'packages/kv/test/machine/model.test.ts',
        name: 'the state machine of a shard does what a map does, transaction by transaction',
      },
    ],
  },
  {
    id: 'documented-store-kv-watch-skips-restored-changes',
    file: 'packages/kv/src/machine/history.ts',
    find: 'pages[0]?.after ?? at',
    replace: 'pages[0]?.after ?? compacted',
    breaks: 'After a restore from a snapshot, a replica claims to hold changes from before it.',
    killedBy: [
      {
        file: 'packages/kv/test/watch/history.test.ts',
        name: 'history begins anew at a snapshot',
      },
    ],
  },
  {
    id: 'documented-store-kv-refused-retry-reported-as-not-done',
    file: 'packages/cluster/src/rpc/routed-call.ts',
    find: 'if (!this.#mayHaveRun) return refused',
    replace: 'if (this.#waiting === undefined) return refused',
    breaks:
      'A write whose retry is refused rejects with that refusal although an earlier attempt may have been applied.',
    killedBy: [
      {
        file: 'packages/kv/test/routing/router.test.ts',
        name: 'the router a refusal of one attempt does not speak for those before it',
      },
    ],
  },
  {
    id: 'documented-store-kv-repairs-safest-shards-first',
    file: 'packages/cluster/src/plan/planner.ts',
    find: 'a.left - b.left ||',
    replace: 'b.left - a.left ||',
    breaks: 'Repair begins with the shards that have the most replicas left.',
    killedBy: [
      {
        file: 'packages/cluster/test/plan/planner.test.ts',
        name: 'the planner replaces a failed host',
      },
    ],
  },
  {
    id: 'documented-store-kv-restore-hides-last-failure',
    file: 'packages/kv/src/backup/writes.ts',
    find: 'await Promise.all(this.#underWay)\n    this.#check()',
    replace: 'this.#check()\n    await Promise.all(this.#underWay)',
    breaks: 'A restore resolves although one of its last batches failed.',
    killedBy: [
      {
        file: 'packages/kv/test/backup/streams.test.ts',
        name: 'a restore after UNAVAILABLE, 3 times, has made 3 attempts',
      },
    ],
  },
]
