// A merge must preserve the initial voters of a shard. Bootstrapping with other voters would create a second group.
import type { ShardMap } from '@quorate/cluster'
import { rangeTable } from '@quorate/ring'
import { expect, test } from 'vitest'
import { initialShardMap } from '../../../src/placement/map/initial-map.ts'
import { changed } from '../../../src/placement/map/shard-map-machine.ts'

const members = ['a', 'b', 'c']
test('an initial shard keeps its initial voters when it receives a merge', () => {
  const start = initialShardMap(rangeTable({ members, splits: ['m'], replicas: 3 }), members)
  const planned = changed(start, { type: 'merge', shard: 1, epoch: 1 }, 5) as ShardMap
  const { shards } = changed(planned, { type: 'handed', shard: 1, handover: 5 }, 6) as ShardMap
  expect(shards[0]).toMatchObject({ epoch: 2, firstVoters: members })
})
