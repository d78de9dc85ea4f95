// Which moves get the limited room while some shards have lost their majority.
import type { Mutant } from '../src/mutant.ts'

const file = 'packages/kv/src/placement/planner.ts'
const killedBy = ['packages/kv/test/placement/stuck-moves.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-moves-stuck-take-room',
    file,
    find: 'move !== undefined && !skipped.has(shard)',
    replace: 'move !== undefined && shard >= 0',
    breaks: 'Shards without a majority do not keep others from their repair.',
    killedBy,
  },
  {
    id: 'kv-moves-stuck-occupy-hosts',
    file,
    find: 'move !== undefined && !options.skipped?.has(shard)',
    replace: 'move !== undefined && shard >= 0',
    breaks: 'A host gets replicas although moves without a majority wait to give it others.',
    killedBy,
  },
]
