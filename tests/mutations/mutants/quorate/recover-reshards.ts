// Bugs of a forced recovery during or after a reshard.
import type { Mutant } from '../../src/mutant.ts'

const TESTS = 'tests/integration/test/recovery/reshard.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'recover-reshards-map-stays-behind',
    file: 'packages/cluster/src/recovery/apply.ts',
    find: 'withMissedReshards(old, plan.reshards ?? [])',
    replace: 'withMissedReshards(old, [])',
    breaks: 'A recovered map that has missed a reshard routes keys to sealed shards.',
    killedBy: [{ file: TESTS, name: 'the whole reshard' }],
  },
  {
    id: 'recover-reshards-not-recorded',
    file: 'packages/cluster/src/sets/confirmed-reshards.ts',
    find: 'fact.save(sets.placement.reshards)',
    replace: 'fact.save(undefined)',
    breaks: 'A composed host whose map has missed a reshard routes keys to sealed shards.',
    killedBy: [{ file: TESTS, name: 'the whole reshard' }],
  },
  {
    id: 'recover-reshards-old-shard-starts-empty',
    file: 'packages/kv/src/recovery/key-plan.ts',
    find: "role === 'retired' || role === 'replaced'",
    replace: "role === 'retired'",
    breaks: 'A lost old shard starts empty, and serves its keys beside its successors.',
    killedBy: [{ file: TESTS, name: 'without the old shards' }],
  },
  {
    id: 'recover-reshards-unrecorded-shards-unreported',
    file: 'packages/kv/src/recovery/key-plan.ts',
    find: '[...strays].map(',
    replace: '[...strays].slice(strays.size).map(',
    breaks: 'A recovery deletes the shards of an unrecorded reshard without asking.',
    killedBy: [{ file: TESTS, name: 'needs allowEmpty' }],
  },
  {
    id: 'recover-reshards-lost-reshard-unreported',
    file: 'packages/cluster/src/rebalance/lost-reshards.ts',
    find: 'if (!isRecovered(this.#map)) return',
    replace: 'if (isRecovered(this.#map)) return',
    breaks: 'Keys have no shard after a recovery, and no host says so.',
    killedBy: [{ file: TESTS, name: 'an unrecorded reshard has sealed' }],
  },
  {
    id: 'recover-reshards-intact-sources-dropped',
    file: 'packages/cluster/src/rebalance/resharder.ts',
    find: '      ...parts,\n',
    replace: '      ...parts,\n      ...(parts.wasComplete && { sources: [] }),\n',
    breaks: 'A merge that has lost one old shard also loses the others.',
    killedBy: [{ file: TESTS, name: 'a merge whose opening is lost' }],
  },
  {
    id: 'recover-reshards-only-copy-deleted',
    file: 'packages/kv/src/placement/reshard/key-handovers.ts',
    find: 'keepsKeys: wasComplete,',
    replace: 'keepsKeys: wasComplete && false,',
    breaks: 'A repeated step deletes the keys that a half-cleared old shard lacks.',
    killedBy: [
      {
        file: 'tests/integration/test/simulation/store/reshard-hosts.test.ts',
        name: 'half-cleared',
      },
    ],
  },
]
