// The shard map records the initial voters of each shard. Bootstrapping with other voters would create a second group.
import { mapWith } from '@quorate/test-support/cluster/maps'
import { expect, test } from 'vitest'
import { firstVoters, inNextEpoch } from '../../src/map/first-voters.ts'
import type { ShardMap, ShardPlacement } from '../../src/protocol/shard-map.ts'

const members = ['a', 'b', 'c']
const mapOf = (replicas: number): ShardMap => ({
  ...mapWith({ voters: members.slice(0, replicas) }),
  replicas,
})
const first: ShardPlacement = { epoch: 1, voters: members }

function afterChange(shard: ShardPlacement): readonly string[] {
  return firstVoters(mapOf(1), { ...mapOf(3), shards: [shard] }, 0)
}

test('the initial voters are preserved across moves', () => {
  const moved = { ...inNextEpoch(first), voters: ['a', 'b', 'd'] }
  expect(afterChange({ ...inNextEpoch(moved), voters: ['a'] })).toEqual(members)
})

test('the initial voters are unknown if an earlier release moved the shard', () => {
  const moved = { epoch: 2, voters: ['a', 'b', 'd'] }
  expect(afterChange(moved)).toEqual([])
  expect(afterChange(inNextEpoch(moved))).toEqual([])
})

test('a shard created by a split does not record its initial voters twice', () => {
  const split = { ...first, founders: members }
  expect(inNextEpoch(split)).toEqual({ ...split, epoch: 2 })
})

test('the map overrides options with other members, unless it has no record', () => {
  const wrong = { ...mapWith({ voters: ['a', 'd', 'e'] }), replicas: 3 }
  const of = (shard: ShardPlacement): string =>
    firstVoters(wrong, { ...mapOf(3), shards: [shard] }, 0).join('')
  expect([first, inNextEpoch(first), { ...first, epoch: 2 }].map(of)).toEqual(['abc', 'abc', 'ade'])
})

test('a shard in its first epoch has its initial voters, whatever replicas the options name', () => {
  expect(afterChange(first)).toEqual(members)
})
