// Bugs of a forced recovery during or after a reshard.
import type { Mutant } from '../../src/mutant.ts'

const TESTS = 'tests/integration/test/recovery/reshard.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'recover-reshards-map-stays-behind',
    file: 'packages/kv/src/recovery/offline-kv.ts',
    find: 'withMissedReshards(old.placement, plan.reshards ?? [])',
    replace: 'withMissedReshards(old.placement, [])',
    breaks: 'A recovered map that has missed a reshard routes keys to sealed shards.',
    killedBy: [{ file: TESTS, name: 'the whole reshard' }],
  },
  {
    id: 'recover-reshards-old-shard-starts-empty',
    file: 'packages/quorate/src/recovery/plan.ts',
    find: "role === 'retired' || role === 'replaced'",
    replace: "role === 'retired'",
    breaks: 'A lost old shard starts empty, and serves its keys beside its successors.',
    killedBy: [{ file: TESTS, name: 'without the old shards' }],
  },
  {
    id: 'recover-reshards-unrecorded-shards-unreported',
    file: 'packages/quorate/src/recovery/plan.ts',
    find: 'for (const shard of strays)',
    replace: 'for (const shard of [...strays].slice(strays.size))',
    breaks: 'A recovery deletes the shards of an unrecorded reshard without asking.',
    killedBy: [{ file: TESTS, name: 'needs allowEmpty' }],
  },
]
