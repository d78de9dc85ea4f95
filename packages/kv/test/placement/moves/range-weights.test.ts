// The weights of ranges for balancing.
import type { ShardPlacement } from '@quorate/cluster'
import { mapWith } from '@quorate/test-support/cluster/maps'
import { expect, test } from 'vitest'
import type { KvStatus } from '../../../src/kv.ts'
import { RangeWeights } from '../../../src/placement/range-weights.ts'

const whole = { epoch: 1, voters: ['a'], range: { start: '' } }
const left = { ...whole, range: { start: '', end: '80' } }
const right = { ...whole, range: { start: '80' } }

/** A size of `undefined` stands for a shard of which no replica has reported. */
function weigh(
  weights: RangeWeights,
  shards: ShardPlacement[],
  sizes: (number | undefined)[],
): RangeWeights['current'] {
  const reported = sizes.map((bytes, shard) => ({
    shard,
    bytes: bytes ?? 0,
    replicas: bytes === undefined ? [] : [{}],
  }))
  weights.update({ ...mapWith({}), shards }, { shards: reported } as unknown as KvStatus)
  return weights.current
}

test('small ranges count alike, and a silent range keeps its weight', () => {
  const weights = new RangeWeights(64_000)
  expect(weights.current).toEqual({ bytes: [], growing: [] })
  expect(weigh(weights, [left, right], [0, 16_000])).toBeUndefined()
  const bytes = [16_000, 30_000]
  expect(weigh(weights, [left, right], [0, 30_000])).toEqual({ bytes, growing: [1] })
  expect(weigh(weights, [left, right], [0, undefined])).toEqual({ bytes, growing: [] })
})

test('the keys of a split count once', () => {
  const weights = new RangeWeights(64_000)
  weigh(weights, [whole], [70_000])
  expect(weigh(weights, [{ ...left, forgetting: 1 }, right], [60_000, 35_000])?.bytes).toEqual([
    70_000, 0,
  ])
  expect(weigh(weights, [left, right], [35_000, 35_000])?.bytes).toEqual([35_000, 35_000])
})
