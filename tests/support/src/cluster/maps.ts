// Builds shard maps for tests of the planners and the state machine.
import { hostTable } from '../../../../packages/cluster/src/map/map-machine.ts'
import type {
  ShardMap,
  ShardPlacement,
} from '../../../../packages/cluster/src/protocol/shard-map.ts'

const voters = ['a', 'b', 'c']

/** A map of hosts a to e. By default, every group is on a, b and c. */
export const mapWith = (...shards: readonly Partial<ShardPlacement>[]): ShardMap => ({
  version: 1,
  shards: shards.map((shard) => ({ epoch: 1, voters, ...shard })),
  hosts: hostTable(['a', 'b', 'c', 'd', 'e'].map((id) => [id, 'active'] as const)),
  paused: false,
  map: { hosts: voters },
})
