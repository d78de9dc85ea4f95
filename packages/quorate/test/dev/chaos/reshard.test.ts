// The fault `reshard`, against an admin API with scripted responses.
import { QuorateError, createRandom } from '@quorate/core'
import type { ShardMap } from '@quorate/kv'
import { expect, it, vi } from 'vitest'
import { nextShardCount, reshard } from '../../../src/dev/chaos/reshard.ts'

const never = new AbortController().signal

function mapAfter(steps: number): ShardMap {
  const floors = Array.from({ length: steps }, () => 0)
  return { reshards: [{ steps: 2, floors }] } as Partial<Record<'reshards', unknown>> as ShardMap
}

it('the number of shards goes up and down between 2 and 8, and never stays the same', () => {
  const random = createRandom(1)
  const counts = [256]
  while (counts.length < 50) counts.push(nextShardCount(counts.at(-1) as number, random))
  expect(new Set(counts.slice(1))).toEqual(new Set([2, 3, 4, 6, 8]))
  expect(counts.filter((count, at) => count === counts[at - 1])).toEqual([])
})

it('a reshard is retried while a host is down or another reshard runs, and awaits its last step', async () => {
  const down = new QuorateError('NOT_SUPPORTED', 'b does not respond', { details: { host: 'b' } })
  const admin = {
    reshard: vi
      .fn<() => Promise<void>>()
      .mockRejectedValueOnce(down)
      .mockRejectedValueOnce(new QuorateError('CONFLICT', 'a reshard is still running'))
      .mockResolvedValue(),
    placement: vi
      .fn<() => Promise<ShardMap>>()
      .mockResolvedValueOnce(mapAfter(1))
      .mockResolvedValue(mapAfter(2)),
  }
  await reshard(admin, 8, never)
  expect(admin.reshard).toHaveBeenCalledTimes(3)
  expect(admin.placement).toHaveBeenCalledTimes(2)
})

it('a refusal that names no host fails the run', async () => {
  const refusal = new QuorateError('NOT_SUPPORTED', 'no host runs it')
  const admin = { reshard: () => Promise.reject(refusal), placement: async () => mapAfter(0) }
  await expect(reshard(admin, 8, never)).rejects.toBe(refusal)
})
