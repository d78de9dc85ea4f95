// The first voters of a shard, for a host that first starts after `replicas` has changed.
import type { Mutant } from '../../src/mutant.ts'

const file = 'packages/cluster/src/map/first-voters.ts'
const direct = ['packages/cluster/test/map/first-voters.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'first-voters-not-read',
    file,
    find: 'held?.firstVoters ?? ',
    replace: '',
    breaks: 'A first voter that starts late votes in a shard that has been moved or split.',
    killedBy: direct,
  },
  {
    id: 'first-voters-are-the-current-ones',
    file,
    find: 'hasChanged ? []',
    replace: 'hasChanged ? (held?.voters ?? [])',
    breaks: 'No host founds a shard with the voters that a move has given it.',
    killedBy: direct,
  },
  {
    id: 'first-voters-recorded-again',
    file,
    find: 'held.epoch === 1 && ',
    replace: '',
    breaks: 'Only the voters of the first epoch are recorded as the first ones.',
    killedBy: direct,
  },
  {
    id: 'first-voters-lost-by-abandoned-split',
    file: 'packages/kv/src/placement/map/range-changes.ts',
    find: '...inNextEpoch(rest), epoch: epochAfterKeep(held)',
    replace: '...rest, epoch: epochAfterKeep(held)',
    breaks: 'A shard whose first split is abandoned keeps its first voters.',
    killedBy: ['packages/kv/test/placement/ranges/abandoned-splits.test.ts'],
  },
  {
    id: 'first-voters-lost-in-a-merge',
    file: 'packages/kv/src/placement/map/range-changes.ts',
    find: '...inNextEpoch(taker)',
    replace: '...taker, epoch: taker.epoch + 1',
    breaks: 'A first voter that starts late votes in a shard that has taken the keys of another.',
    killedBy: ['packages/kv/test/placement/bootstrap/first-voters.test.ts'],
  },
]
