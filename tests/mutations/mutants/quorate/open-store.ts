// Faults of `openStore` that only a later start shows: a store that stays on one host, keys that are looked for
// on other shards, and options that were not taken.
import type { Mutant } from '../../src/mutant.ts'

const store = 'packages/quorate/src/host'
const later = 'packages/quorate/test/host/open-store.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'open-store-one-replica-for-ever',
    file: `${store}/layout.ts`,
    find: 'Math.max(plan.replicas, initialOf(options).replicas)',
    replace: 'plan.replicas',
    breaks: 'A store that began on one host outlives that host once there are three.',
    killedBy: [
      { file: 'packages/quorate/test/host/open-store-grow.test.ts', name: 'outlives the first' },
    ],
    hangs: true,
  },
  {
    id: 'open-store-other-shards',
    file: `${store}/layout.ts`,
    find: 'if (stored === shards) return',
    replace: 'if (stored > 0) return',
    breaks: 'Data that was made from the parts is opened with its own number of shards.',
    killedBy: [{ file: later, name: 'made from the parts' }],
  },
  {
    id: 'open-store-counts-some-shards',
    file: 'packages/quorate/src/host/layout.ts',
    find: 'exists || !isAlone || ',
    replace: '',
    breaks: 'A host that has some of the shards only starts again.',
    killedBy: [
      { file: 'packages/quorate/test/host/open-store-grow.test.ts', name: 'some of the shards' },
    ],
  },
  {
    id: 'open-store-parts-in-further-options',
    file: `${store}/checks.ts`,
    find: 'if (!Object.hasOwn(further, name)) continue',
    replace: 'if (name !== further) continue',
    breaks: 'A part among the further options is refused and not replaced by the default.',
    killedBy: [
      {
        file: 'packages/quorate/test/host/open-store-options.test.ts',
        name: 'the storage in host',
      },
      {
        file: 'packages/quorate/test/host/open-store-options.test.ts',
        name: 'the algorithm in kv',
      },
    ],
  },
]
