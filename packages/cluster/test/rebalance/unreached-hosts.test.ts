// Moves whose destination is unreachable from the shard leader.
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { planMoves } from '../../src/plan/planner.ts'
import type { GroupView } from '../../src/protocol/admin.ts'
import type { ShardMap } from '../../src/protocol/shard-map.ts'
import { UnreachedHosts } from '../../src/rebalance/failures.ts'

const voters = ['a', 'b', 'c']
const hosts = { a: 'active', b: 'active', c: 'active', d: 'active' } as const
const idle = { epoch: 1, voters }

test.each([
  ['has no connection', [['b'], ['b'], ['b']], true],
  ['has a connection, however long the copy takes', [['d'], ['d'], ['d']], false],
  ['was connected in between', [['b'], ['d'], ['b']], false],
  ['runs a release that reports no connections', [undefined, undefined, undefined], false],
])('decides whether to cancel a move whose shard leader %s', (_, reports, isAbandoned) => {
  const clock = new ManualClock()
  const unreached = new UnreachedHosts(clock, 1_000)
  const move = { id: 1, to: ['a', 'b', 'd'], reason: 'a test' }
  const map: ShardMap = { version: 1, shards: [{ ...idle, move }], hosts, paused: false }
  for (const reached of reports) {
    clock.advance(5_000)
    unreached.note({ leader: 'a', reached } as unknown as GroupView, 0, map)
  }
  expect(unreached.lasts('a', 'd')).toBe(isAbandoned)
  expect(unreached.lasts('b', 'd')).toBe(false)
})

test.each([
  ['balance', 3],
  ['grow', 4],
])('a move to %s requires the shard leader to reach the destination', (_, replicas) => {
  const map: ShardMap = { version: 1, shards: [idle, idle], hosts, paused: false }
  const isUnreached = (id: string, shard: number): boolean => id === 'd' && shard === 0
  const moves = planMoves(map, { dead: new Set(), replicas, movesPerHostMax: 2, isUnreached })
  expect(moves).toMatchObject([{ shard: 1 }])
})
