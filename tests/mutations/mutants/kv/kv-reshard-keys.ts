// Bugs of a reshard of the keys.
import type { Mutant } from '../../src/mutant.ts'

const KV = 'packages/kv/src'
const CALLS = 'tests/integration/test/simulation/store/reshard.test.ts'
const WATCHES = 'tests/integration/test/simulation/store/reshard-watches.test.ts'
const HOSTS = 'tests/integration/test/simulation/store/reshard-hosts.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-reshard-keys-lowest-floor',
    file: `${KV}/placement/copy/key-copy.ts`,
    find: 'Math.max(0, ...revisions)',
    replace: 'Math.min(...revisions)',
    breaks: 'A new shard issues versions below those of its busiest source.',
    killedBy: [{ file: CALLS, name: 'in memory the last changes' }],
  },
  {
    id: 'kv-reshard-keys-no-last-changes',
    file: `${KV}/placement/copy/key-copy.ts`,
    find: 'this.#inTurns(this.#sources, (source)',
    replace: 'this.#inTurns(this.#sources.slice(0, 1), (source)',
    breaks: 'The last writes before the seal of a second source are lost.',
    killedBy: [{ file: CALLS, name: 'in memory the last changes' }],
  },
  {
    id: 'kv-reshard-keys-deletes-other-sources',
    file: `${KV}/placement/copy/source-copy.ts`,
    find: 'this.#flow.sourceOf(entry.key) === this.shard',
    replace: 'this.#flow.sourceOf(entry.key) >= 0',
    breaks: 'The comparison of one source deletes the keys that a target has of another.',
    killedBy: [{ file: CALLS, name: 'in memory a step continues' }],
  },
  {
    id: 'kv-reshard-keys-unknown-write-moves',
    file: 'packages/cluster/src/rpc/routed-call.ts',
    find: 'if (!this.#mayHaveRun && !this.#stays())',
    replace: 'if (!this.#stays())',
    breaks: 'A write that its old shard has applied runs again in the new one.',
    killedBy: [{ file: CALLS, name: 'whose response was lost' }],
  },
  {
    id: 'kv-reshard-keys-watch-passes-one-seal',
    file: `${KV}/operations/watching.ts`,
    find: 'passedBy(layouts, this.#positions)(step)',
    replace: 'passedBy(layouts, new Map())(step)',
    breaks: 'A watch reports a change of a new shard before an earlier change of the same key.',
    killedBy: [{ file: WATCHES, name: 'only after the seals' }],
  },
  {
    id: 'kv-reshard-keys-watch-skips-earlier-steps',
    file: `${KV}/operations/watch-lineage.ts`,
    find: "!positions.has(shard) && hasPassed(stepOf(layouts, 'to', shard))",
    replace: '!positions.has(shard)',
    breaks: 'A watch that is two reshards behind takes a shard that it has not entered for passed.',
    killedBy: [{ file: WATCHES, name: 'only after the seals' }],
  },
  {
    id: 'kv-reshard-keys-watch-starts-after-seal',
    file: `${KV}/replica/shard/watches.ts`,
    find: 'else if (machine.range === undefined)',
    replace: 'else if (machine.range === undefined && epoch < 0)',
    breaks: 'A watch that starts in a sealed shard stays silent.',
    killedBy: [{ file: WATCHES, name: 'starts between two seals' }],
  },
  {
    id: 'kv-reshard-keys-old-client-served',
    file: `${KV}/server/kv-session.ts`,
    find: 'if (this.#isRefused) return',
    replace: 'if (this.#isRefused && id < 0) return',
    breaks: 'An old client keeps sending keys to sealed shards, and its watches go silent.',
    killedBy: [{ file: HOSTS, name: 'an old client prevents' }],
  },
  {
    id: 'kv-reshard-keys-old-watch-gets-seal',
    file: `${KV}/replica/store.ts`,
    find: 'if (machine.range === undefined) return true',
    replace: 'if (machine.shard < 0) return true',
    breaks:
      'The watch of an old client goes silent if its host applies a seal before it has the map.',
    killedBy: [{ file: HOSTS, name: 'before it has the map' }],
  },
  {
    id: 'kv-reshard-keys-scan-starts-over',
    file: `${KV}/operations/scan.ts`,
    find: 'if (last !== undefined) range = rangeAfter(range, last.key)',
    replace: '',
    breaks: 'A scan repeats its keys after a reshard.',
    killedBy: [{ file: CALLS, name: 'a scan and a cursor' }],
  },
]
