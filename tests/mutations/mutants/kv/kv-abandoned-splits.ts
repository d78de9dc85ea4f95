import type { Mutant } from '../../src/mutant.ts'

const ownership = 'packages/kv/src/machine/ownership.ts'
const transfer = 'packages/kv/src/placement/ranges/range-transfer.ts'
const killedBy = ['packages/kv/test/placement/ranges/abandoned-splits.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-abandoned-splits-never',
    file: transfer,
    find: "asked !== false && (await this.#keep(giver, await asked))) return 'abandoned'",
    replace: "asked === false && (await this.#keep(giver, undefined))) return 'abandoned'",
    breaks: 'A split whose new shard has no leader never ends, and the old shard cannot be moved.',
    killedBy,
  },
  {
    id: 'kv-abandoned-splits-yield-after-keep',
    file: ownership,
    find: "  if (state.received === handover) return refused('the transfer was abandoned')\n",
    replace: '',
    breaks: 'A late yield gives keys to a shard that has been removed.',
    killedBy,
  },
  {
    id: 'kv-abandoned-splits-keep-after-yield',
    file: ownership,
    find: 'has an effect.\n  if (isOutdated) return',
    replace: 'has an effect.\n  if (isOutdated && next === 0) return',
    breaks: 'A split is abandoned although the old shard serves its keys no more.',
    killedBy,
  },
  {
    id: 'kv-abandoned-splits-during-outage',
    file: transfer,
    find: '      stalled.forget(to)\n      return false',
    replace: '      return false',
    breaks: 'A split is abandoned because its hosts were down for a while.',
    killedBy,
  },
  {
    id: 'kv-abandoned-splits-yield-without-epoch',
    file: 'packages/kv/src/machine/command.ts',
    find: 'Math.min(header.epoch, step.next)',
    replace: 'Math.max(header.epoch, step.next)',
    breaks:
      'A late yield without an epoch gives keys to a removed shard after a second split was abandoned.',
    killedBy: ['packages/kv/test/placement/ranges/abandoned-splits.test.ts'],
  },
  {
    id: 'kv-abandoned-splits-short-probe',
    file: 'packages/kv/src/placement/ranges/range-transfer.ts',
    find: 'this.#info(this.#from).catch(',
    replace: "router.query(this.#from, { type: 'info' }, { timeoutMs: 1_000 }, '').catch(",
    breaks: 'A split without a new leader is abandoned also between distant hosts.',
    killedBy: [
      { file: 'packages/kv/test/routing/distant-hosts.test.ts', name: 'a split is abandoned' },
    ],
  },
  {
    id: 'kv-abandoned-splits-short-probe-of-yield',
    file: 'packages/kv/src/placement/ranges/range-transfer.ts',
    find: '{ ...CALL, signal }',
    replace: '{ timeoutMs: 1_000, signal }',
    breaks: 'Keys that no shard serves are noticed also between distant hosts.',
    killedBy: [{ file: 'packages/kv/test/routing/distant-hosts.test.ts', name: 'to have yielded' }],
  },
]
