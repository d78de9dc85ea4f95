// The effect of a managed store's options: shard map voters, the copy rate of splits, row boundaries and the merge delay.
import type { ShardMap, ShardPlacement } from '@quorate/cluster'
import { encodeUtf8, noMetrics, silentLogger } from '@quorate/core'
import type { Metrics } from '@quorate/core'
import { hashRing, rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, test } from 'vitest'
import { rangeFromJson } from '../../src/machine/key-range.ts'
import { ownership } from '../../src/machine/ownership.ts'
import type { RangeOptions } from '../../src/placement/ranges/range-planner.ts'
import { Ranges } from '../../src/placement/ranges/ranges.ts'
import type { ShardMapChange } from '../../src/protocol/map-changes.ts'
import type { Store } from '../../src/replica/store.ts'

const placed = (...shards: readonly Partial<ShardPlacement>[]): ShardMap => ({
  version: 1,
  shards: shards.map((shard) => ({ epoch: 1, voters: ['a', 'b'], ...shard })),
  hosts: {},
  paused: false,
})

/** Counts the checks of host a, and the bytes that it has begun to copy. */
function observed(): {
  metrics: (host: string) => Metrics
  checks(more: number): Promise<unknown>
  copied(): number
} {
  let [checks, copied] = [0, 0]
  const metrics: Metrics = {
    ...noMetrics,
    gauge: (name) => ({ set: () => void (name === 'kv_moves_pending' && checks++) }),
    counter: (name) => ({
      add: (by) => void (name === 'kv_move_copied_bytes_total' && (copied += by ?? 1)),
    }),
  }
  return {
    metrics: (host) => (host === 'a' ? metrics : noMetrics),
    copied: () => copied,
    checks(more) {
      const wanted = checks + more
      return eventually(() => checks >= wanted)
    },
  }
}

describe('shard map voters', () => {
  test.each([
    ['ba', undefined, 'a'],
    ['dcba', undefined, 'abc'],
    ['gfedcba', undefined, 'abcde'],
    ['abcd', ['a', 'c', 'd'], 'acd'],
  ])('of a store on %s with mapHosts %j are %s', async (members, mapHosts, expected) => {
    const partitioner = hashRing({ members: members.split(''), shards: 1, replicas: 1 })
    await using cluster = await testCluster({
      hosts: members.split(''),
      kv: { partitioner, managed: { mapHosts } },
    })
    const map = cluster.hosts.get('a')?.host.replica('kv-map')
    expect(map?.consensus().membership.voters.join('')).toBe(expected)
  })

  test.each([[[]], [['no id']]])('reject mapHosts %j', async (mapHosts) => {
    const started = testCluster({ hosts: ['a'], replicas: 1, kv: { managed: { mapHosts } } })
    await expect(started).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  })

  test('do not grow if mapHosts is set', async () => {
    const { metrics, checks } = observed()
    const managed = { intervalMs: 5, suspectAfterMs: 600_000, mapHosts: ['a'] }
    await using cluster = await testCluster({ shards: 1, metrics, kv: { managed } })
    await cluster.kv('a').admin.placement()
    await checks(3)
    expect((await cluster.kv('a').admin.placement()).map).toEqual({ hosts: ['a'] })
  })
})

test('a split reports copied bytes, respects moveBytesPerSecond, and serves its keys meanwhile', async () => {
  const { metrics, checks, copied } = observed()
  const partitioner = rangeTable({ members: ['a'], replicas: 1 })
  const managed = { intervalMs: 5, ranges: false, moveBytesPerSecond: 1 } as const
  await using cluster = await testCluster({ hosts: ['a'], metrics, kv: { partitioner, managed } })
  const kv = cluster.kv('a')
  // Each key fills one chunk.
  for (const key of ['x', 'y']) await kv.put(key, new Uint8Array(199_999))
  await kv.admin.split('m')
  await eventually(copied)
  await checks(10)
  await kv.put('z', 'v')
  expect([copied(), (await kv.admin.placement()).shards[1]?.range]).toEqual([200_000, undefined])
})

describe('ranges', () => {
  const TWO = [{ range: { start: '', end: '6d' } }, { range: { start: '6d' } }] as const

  function rangesWith(options: RangeOptions, bytes: readonly number[], leader?: string) {
    const clock = new ManualClock()
    const changes: ShardMapChange[] = []
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (_: object, message: string) => warnings.push(message) }
    const shards = bytes.map((size, shard) => ({ shard, leader, bytes: size, replicas: [] }))
    const store = {
      host: { clock, logger },
      routes: { ranged: true },
      keyStatus: async () => ({ shards }),
      router: {
        query: async (shard: 0 | 1) => ({
          key: encodeUtf8('cd/1'),
          ownership: ownership(rangeFromJson(TWO[shard].range)),
        }),
      },
    } as unknown as Store
    const change = async (command: ShardMapChange): Promise<void> => void changes.push(command)
    return { ranges: new Ranges({ store, options, change }), clock, changes, warnings }
  }

  test.each([
    [undefined, ['63642f31'], 0],
    [2, ['6364'], 0],
    [0, [], 1],
  ])('with rows of %s bytes are split at %j', async (length, keys, warned) => {
    const rowPrefixBytes = length === undefined ? undefined : (): number => length
    const { ranges, changes, warnings } = rangesWith(
      { splitBytes: 10, rowPrefixBytes },
      [11, 0],
      'a',
    )
    await ranges.look(placed(...TWO))
    expect(changes).toEqual(keys.map((at) => ({ type: 'split', shard: 0, epoch: 1, at })))
    expect(warnings).toHaveLength(warned)
  })

  test('are merged mergeAfterMs after their last change, and a new leader restarts that timer', async () => {
    const { ranges, clock, changes } = rangesWith({ mergeAfterMs: 100 }, [0, 0], 'a')
    const changed = placed(TWO[0], { ...TWO[1], epoch: 2 })
    await ranges.look(placed(...TWO))
    for (const step of [() => {}, () => ranges.reset()]) {
      clock.advance(100)
      step()
      await ranges.look(changed)
    }
    clock.advance(99)
    await ranges.look(changed)
    expect(changes).toEqual([])
    clock.advance(1)
    await ranges.look(changed)
    expect(changes).toEqual([{ type: 'merge', shard: 1, epoch: 2 }])
  })

  test('are not treated as empty while leaderless, nor retired while receiving keys', async () => {
    const { ranges, clock, changes } = rangesWith({ mergeAfterMs: 0 }, [0, 0])
    for (const _ of [1, 2]) {
      await ranges.look(placed(...TWO, { receiving: 7 }, { voters: [] }))
      clock.advance(3_600_000)
    }
    expect(changes).toEqual([])
  })
})
